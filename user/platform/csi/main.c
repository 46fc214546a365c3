/* SPDX-License-Identifier: BSD-2-Clause */
#include <fcntl.h>
#include <getopt.h>
#include <sched.h>
#include <signal.h>
#include <stdlib.h>
#include <sys/stat.h>
#include <sys/wait.h>
#include <unistd.h>

#include "base/version.h"
#include "sys/config/paths.h"
#include "platform/csi/attachment.h"
#include "platform/csi/server.h"
#include "platform/csi/volumes.h"
#include "platform/csi/watcher.h"
#include "sys/io/clock.h"
#include "sys/io/process.h"

#define EXIT_USAGE 2
#define EXIT_RETRY 255 /* from ExecCondition, this fails the unit instead of skipping it */

#define RETRY_BACKOFF_MS 1000 /* the unit retries at once */
#define JOIN_POLL_MS	 3000

static const char usage[] =
	"Usage: xbd-csi --endpoint SOCKET [OPTION...]\n"
	"       xbd-csi --may-export VOLUME [--config FILE]\n"
	"\n"
	"The CSI driver of xbd for Kubernetes. See xbd-csi(8).\n"
	"\n"
	"  --endpoint SOCKET      absolute path of the socket for the CSI services\n"
	"  --api SOCKET           wait until this host is in a cluster; handle node failures and\n"
	"                         drains while kubectl proxy serves this socket\n"
	"  --registration SOCKET  socket in the kubelet's plugins_registry directory\n"
	"  --enter-host           use the host's files and programs; for a pod with hostPID\n"
	"  --config FILE          configuration file for the xbd command\n"
	"  --state-dir DIR        directory for locks and keys; default: /run/xbd-csi\n"
	"  --verbose              also log successful calls\n"
	"  --may-export VOLUME    for older drivers' units: exit with 0 if the volume is attached\n"
	"                         to this host, else remove its block device and exit with 1\n"
	"  --help, --version\n";

static const struct option options[] = {{"endpoint", required_argument, NULL, 'e'},
					{"api", required_argument, NULL, 'k'},
					{"registration", required_argument, NULL, 'r'},
					{"enter-host", no_argument, NULL, 'H'},
					{"config", required_argument, NULL, 'c'},
					{"state-dir", required_argument, NULL, 's'},
					{"verbose", no_argument, NULL, 'v'},
					{"may-export", required_argument, NULL, 'a'},
					{"help", no_argument, NULL, 'h'},
					{"version", no_argument, NULL, 'V'},
					{NULL}};

static int check_export(const struct settings *settings, const char *volume)
{
	struct call c = {.settings = settings};
	int code = host_check_attached(&c, volume);

	if (!code)
		return EXIT_SUCCESS;
	fprintf(stderr, "xbd-csi: %s\n", c.why);
	if (code == GRPC_FAILED_PRECONDITION || code == GRPC_NOT_FOUND) {
		/* No export will return for the device: its I/O and unmount would wait forever. */
		if (!attachment_abort(&c, volume))
			return EXIT_FAILURE;
		fprintf(stderr, "xbd-csi: %s\n", c.why);
	}
	clock_sleep_ms(RETRY_BACKOFF_MS);
	return EXIT_RETRY;
}

static bool enter_host(void)
{
	int fd = open("/proc/1/ns/mnt", O_RDONLY | O_CLOEXEC);
	bool has_entered = fd >= 0 && !setns(fd, CLONE_NEWNS);

	if (!has_entered)
		perror("xbd-csi: --enter-host needs a privileged pod with hostPID");
	if (fd >= 0)
		close(fd);
	return has_entered;
}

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

	if (settings->is_in_pod && !enter_host())
		return EXIT_FAILURE;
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
	const char *volume = NULL;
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
		case 'H':
			settings.is_in_pod = true;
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
		case 'a':
			volume = optarg;
			break;
		case 'h':
		case 'V':
			fputs(option == 'h' ? usage : "xbd-csi " XBD_VERSION_TEXT "\n", stdout);
			return close_output();
		default:
			return EXIT_USAGE;
		}
	}
	if (optind == argc && volume)
		_exit(check_export(&settings, volume)); /* a call does not free its memory */
	if (optind == argc && settings.endpoint && *settings.endpoint == '/')
		return serve(&settings);
	fputs(usage, stderr);
	return EXIT_USAGE;
}
