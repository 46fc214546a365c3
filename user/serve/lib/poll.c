/* SPDX-License-Identifier: BSD-2-Clause */
/*
 * The descriptor to wait for is an epoll set of three:
 * - an eventfd, which the ring signals when it has work, and the library when a request is started;
 * - the UDP socket, because from Linux 6.12 on the ring's signal for a socket can be about 16 ms
 *   late. The ring reads the socket only inside xbd_run, so it stays readable until then;
 * - a timerfd for the loop's next timer.
 */
#include <errno.h>
#include <sys/epoll.h>
#include <sys/eventfd.h>
#include <sys/timerfd.h>

#include "base/error.h"
#include "sys/io/clock.h"
#include "serve/lib/private.h"

/*
 * One that is armed for an earlier time stays: deadlines move on with each packet, and one turn too
 * many now and then costs less than a change each time. Arming also resets an expired timer.
 */
static void arm_timer(struct lib_poll *p, uint64_t now_ns, uint64_t deadline_ns)
{
	struct itimerspec at = {.it_value = timespec_from_ns(deadline_ns)};

	if (p->timer_ns > now_ns && p->timer_ns <= deadline_ns)
		return;
	(void)timerfd_settime(p->timer, TFD_TIMER_ABSTIME, &at, NULL);
	p->timer_ns = deadline_ns;
}

void lib_poll_signal(struct xbd_volume *v)
{
	loop_task_wake(v->config.task);
	if (!v->poll.open || v->poll.signalled)
		return;
	v->poll.signalled = true;
	(void)eventfd_write(v->poll.event, 1);
}

void lib_poll_pause(struct xbd_volume *v)
{
	eventfd_t count;

	if (!v->poll.open)
		return;
	(void)io_uring_cq_eventfd_toggle(&v->loop.ring, false);
	(void)eventfd_read(v->poll.event, &count);
	v->poll.signalled = false;
}

int lib_poll_resume(struct xbd_volume *v, uint64_t deadline_ns)
{
	int err;

	if (!v->poll.open)
		return 0;
	arm_timer(&v->poll, loop_now(&v->loop), deadline_ns);
	err = loop_submit(&v->loop);
	if (err)
		return lib_fail(v, err, "event loop: %s", xbd_strerror(err));
	(void)io_uring_cq_eventfd_toggle(&v->loop.ring, true);
	/* What came during the pause has signalled nothing. */
	__atomic_thread_fence(__ATOMIC_SEQ_CST);
	if (loop_has_events(&v->loop))
		lib_poll_signal(v);
	return 0;
}

void lib_poll_close(struct xbd_volume *v)
{
	if (!v->poll.open)
		return;
	clofork_close(v->poll.epoll);
	clofork_close(v->poll.event);
	clofork_close(v->poll.timer);
	v->poll = (struct lib_poll){0};
}

/* fd: -1 with errno set if it could not be created. */
static int watch(const struct lib_poll *p, int fd)
{
	struct epoll_event e = {.events = EPOLLIN};

	return fd < 0 || epoll_ctl(p->epoll, EPOLL_CTL_ADD, fd, &e) ? -errno : 0;
}

static int open_poll(struct xbd_volume *v)
{
	struct lib_poll *p = &v->poll;
	int err;

	*p = (struct lib_poll){.open = true, .event = -1, .timer = -1};
	p->epoll = clofork_set(epoll_create1(EPOLL_CLOEXEC));
	if (p->epoll < 0)
		return -errno;
	p->event = clofork_set(eventfd(0, EFD_CLOEXEC | EFD_NONBLOCK));
	err = watch(p, p->event);
	if (err)
		return err;
	p->timer = clofork_set(timerfd_create(CLOCK_BOOTTIME, TFD_CLOEXEC));
	err = watch(p, p->timer);
	if (!err)
		err = watch(p, net_fd(v->vol.net));
	return err ? err : io_uring_register_eventfd(&v->loop.ring, p->event);
}

int xbd_fd(struct xbd_volume *v)
{
	int err;

	if (v->poll.open && !lib_is_inherited(v))
		return v->poll.epoll;
	err = lib_check_caller(v);
	if (err)
		return err;
	err = open_poll(v);
	if (err) {
		lib_poll_close(v);
		return lib_fail(v, err, "cannot create the poll descriptor: %s", xbd_strerror(err));
	}
	lib_poll_signal(v); /* the first xbd_run arms the timer */
	return v->poll.epoll;
}
