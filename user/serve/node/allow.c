/* SPDX-License-Identifier: BSD-2-Clause */
/* node.allow and the key file take effect without a restart. */
#include <stdio.h>
#include <stdlib.h>
#include <string.h>
#include <unistd.h>

#include "base/error.h"
#include "sys/io/log.h"
#include "serve/node/private.h"

static int take_setting(struct node_daemon *d, struct xbd_conf *conf, char why[CONF_WHY_MAX])
{
	const char *path = d->conf->etcd.source;
	struct nets allow;
	int err;

	if (access(path, R_OK)) /* the default would let everybody in */
		return text_why(why, CONF_WHY_MAX, -errno, "cannot read %s", path);
	conf_defaults(conf);
	err = conf_load(path, conf, why, CONF_WHY_MAX)
		      ?: conf_load_node(path, d->conf->node.name, conf, why, CONF_WHY_MAX)
		      ?: nets_parse(conf->node.allow, &allow, why, CONF_WHY_MAX);
	if (err || !strcmp(conf->node.allow, d->allow))
		return err;
	memcpy(d->allow, conf->node.allow, sizeof(d->allow));
	err = net_set_allow(d->net, &allow);
	log_info("node.allow has changed to %s", *d->allow ? d->allow : "all sources");
	if (err)
		log_warn("node.allow: XDP may drop allowed sources until a restart: %s",
			 xbd_strerror(err));
	return 0;
}

void node_follow_allow(struct node_daemon *d)
{
	const char *path = d->conf->etcd.source;
	char own[CONF_PATH_MAX + XBD_NAME_MAX + 8], why[CONF_WHY_MAX];
	char dir[CONF_PATH_MAX] = "";
	struct xbd_conf *conf;

	if (!*path || node_now(d) < d->allow_watch.look_at_ns)
		return;
	(void)conf_node_dir(path, dir, sizeof(dir));
	snprintf(own, sizeof(own), "%s/%s.conf", dir, d->conf->node.name);
	if (!admin_files_have_changed(&d->allow_watch, node_now(d),
				      (const char *[]){path, own, CONF_CLUSTER_FILE, NULL}))
		return;
	conf = malloc(sizeof(*conf));
	if (!conf)
		d->allow_watch.read = (struct key_file_stamp){0};
	else if (take_setting(d, conf, why))
		log_warn("%s; node.allow remains as it was", why);
	free(conf);
}

void node_follow_keys(struct node_daemon *d)
{
	char text[KEY_NEWS_MAX];
	enum key_news news =
		admin_follow_keys(&d->key_watch, node_now(d), d->conf, d->net, text, sizeof(text));

	if (news == KEYS_TAKEN)
		log_info("%s", text);
	else if (news == KEYS_REFUSED)
		log_warn("%s", text);
}
