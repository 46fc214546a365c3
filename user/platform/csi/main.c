/* SPDX-License-Identifier: BSD-2-Clause */
#include <getopt.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/version.h"
#include "sys/config/paths.h"
#include "platform/csi/server.h"
#include "platform/csi/volumes.h"
#include "platform/csi/watcher.h"
#include "sys/io/clock.h"
#include "sys/io/process.h"

#define EXIT_USAGE 2

#define JOIN_POLL_MS 3000

static const char usage[] =
	"Usage: xbd-csi --endpoint SOCKET [OPTION...]\n"
	"\n"
	"The CSI driver of xbd for Kubernetes. See xbd-csi(8).\n"
	"\n"
	"  --endpoint SOCKET      absolute path of the socket for the CSI services\n"
	"  --api SOCKET           wait until this host is in a cluster; handle node failures and\n"
	"                         drains while kubectl proxy serves this socket\n"
	"  --registration SOCKET  socket in the kubelet's plugins_registry directory\n"
	"  --config FILE          configuration file for the xbd command\n"
	"  --state-dir DIR        directory for locks and keys; default: /run/xbd-csi\n"
	"  --verbose              also log successful calls\n"
	"  --help, --version\n";

static const struct option options[] = {{"endpoint", required_argument, NULL, 'e'},
					{"api", required_argument, NULL, 'k'},
					{"registration", required_argument, NULL, 'r'},
					{"config", required_argument, NULL, 'c'},
					{"state-dir", required_argument, NULL, 's'},
					{"verbose", no_argument, NULL, 'v'},
					{"help", no_argument, NULL, 'h'},
					{"version", no_argument, NULL, 'V'},
					{NULL}};

/* The endpoint's directory appears only afterwards, and the manifest's pods wait for it. */
static void await_cluster(const struct settings *settings)
{
	struct call c = {.settings = settings};

	for (bool is_first = true; host_check_member(&c); is_first = false) {
		if (is_first)
			fprintf(stderr, "xbd-csi: waiting: %s\n", c.why);
		clock_sleep_ms(JOIN_POLL_MS);
	}
}

static int serve_and_watch(struct settings *settings)
{
	pid_t watcher;
	int status;

	await_cluster(settings);
	watcher = process_start(watcher_run, settings, sizeof(*settings));
	if (watcher < 0) {
		fprintf(stderr, "xbd-csi: cannot start a process: %s\n", strerror(-watcher));
		return EXIT_FAILURE;
	}
	status = server_run(settings, watcher);
	if (!waitpid(watcher, NULL, WNOHANG) && !kill(-watcher, SIGKILL)) /* with its commands */
		waitpid(watcher, NULL, 0);
	return status;
}

static int serve(struct settings *settings)
{
	int err;

	umask(022); /* the exports' user must reach its key */
	err = path_make_dir(settings->state_dir);
	if (!err)
		return settings->api ? serve_and_watch(settings) : server_run(settings, 0);
	fprintf(stderr, "xbd-csi: cannot create %s: %s\n", settings->state_dir, strerror(-err));
	return EXIT_FAILURE;
}

static int close_output(void)
{
	if (!ferror(stdout) && !fclose(stdout))
		return EXIT_SUCCESS;
	perror("xbd-csi: cannot write the output");
	return EXIT_FAILURE;
}

int main(int argc, char **argv)
{
	struct settings settings = {.state_dir = "/run/xbd-csi"};
	int option;

	while ((option = getopt_long(argc, argv, "", options, NULL)) != -1) {
		switch (option) {
		case 'e':
			settings.endpoint = optarg;
			break;
		case 'k':
			settings.api = optarg;
			break;
		case 'r':
			settings.registration = optarg;
			break;
		case 'c':
			settings.config = optarg;
			break;
		case 's':
			settings.state_dir = optarg;
			break;
		case 'v':
			settings.is_verbose = true;
			break;
		case 'h':
		case 'V':
			fputs(option == 'h' ? usage : "xbd-csi " XBD_VERSION_TEXT "\n", stdout);
			return close_output();
		default:
			return EXIT_USAGE;
		}
	}
	if (optind == argc && settings.endpoint && *settings.endpoint == '/')
		return serve(&settings);
	fputs(usage, stderr);
	return EXIT_USAGE;
}
