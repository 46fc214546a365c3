/* SPDX-License-Identifier: BSD-2-Clause */
/* A seed of scheduled backups. See "Backups" in README.md. */
#include "backups.h"

PER_SEED struct backups_seed m;

uint64_t now_s(void)
{
	return nas_now() / NS_S;
}

static struct command *run(const char *line)
{
	struct command *c = script_start(NODES_MAX, line);

	command_await(c);
	return c;
}

/* A job that was stopped may have a lock, until that expires. */
struct command *run_surely(const char *kind, const char *line)
{
	for (unsigned tries = 1;; tries++) {
		struct command *c = run(line);

		if (has_succeeded(c))
			return c;
		if (tries == 3 || strcmp(command_code(c), "LOCKED"))
			violation(kind, "xbd %s: %s", line, command_errors(c));
	}
}

struct command *open_volume(unsigned host, const char *name)
{
	struct command *c = script_start(host, format("export %s", name));

	if (!script_await_port(c->port))
		violation("client-error", "%s cannot be used: %s", name, command_errors(c));
	return c;
}

void close_volume(struct command *export)
{
	command_stop(export, SIGTERM);
	command_await(export);
}

/* The blocks are in two runs, so that those of different backups overlap in part. */
uint64_t transfer(struct port *p, enum blk_op op, unsigned index, uint64_t value)
{
	for (unsigned i = 0; i < WORDS; i++)
		p->data[i] = value;
	p->iov = (struct iovec){.iov_base = p->data, .iov_len = sizeof(p->data)};
	p->request = (struct blk_request){.op = op,
					  .offset = (uint64_t)(index < 7 ? index : index + 120) *
						    XBD_BLOCK_SIZE,
					  .len = sizeof(p->data),
					  .iov = &p->iov};
	p->is_queued = true;
	if (!script_await_port(p) || p->request.result)
		violation("client-error", "xbd %s: %d", p->export->line, p->request.result);
	return p->data[WORDS - 1];
}

static void write_blocks(unsigned n)
{
	for (; n-- && m.nstates < STATES_MAX; m.nstates++) {
		const unsigned v = random_below(m.members), block = random_below(USED);
		struct state *s = &m.state[m.nstates];

		*s = s[-1];
		s->value[v][block] = chance(20) ? 0 : m.nstates;
		transfer(m.export[v]->port, s->value[v][block] ? BLK_WRITE : BLK_TRIM, block,
			 s->value[v][block]);
		s->since_s = now_s();
	}
}

/* Its instant is not before its time, and not after now. */
static struct known *learn_backup(const json_t *o)
{
	const char *name = json_string_value(json_object_get(o, "name"));
	struct known *k = m.known;

	while (k < m.known + m.nknown && strcmp(k->name, name))
		k++;
	if (k < m.known + m.nknown)
		return k;
	XBD_ASSERT(++m.nknown < BACKUPS_MAX);
	*k = (struct known){name, (uint64_t)json_integer_value(json_object_get(o, "time")),
			    .is_full = json_is_true(json_object_get(o, "full"))};
	for (unsigned i = 0; i < m.nstates; i++)
		if (i + 1 == m.nstates || m.state[i + 1].since_s >= k->time)
			k->states |= 1ull << i;
	return k;
}

static void check_content(struct known *k, const struct command *restore, const char *prefix)
{
	const json_t *volumes = json_object_get(command_json(restore), "volumes");

	if (json_array_size(volumes) != m.members)
		violation("wrong-volume", "xbd %s has restored too little", restore->line);
	for (unsigned i = 0; i < m.members; i++) {
		const char *name =
			json_string_value(json_object_get(json_array_get(volumes, i), "name"));
		const unsigned v = (unsigned)(name[strlen(prefix) + 1] - '0');
		struct command *export = open_volume(NODES_MAX, name);

		for (unsigned block = 0; block < USED; block++) {
			const uint64_t value = transfer(export->port, BLK_READ, block, UINT64_MAX);

			for (unsigned s = 0; s < m.nstates; s++)
				if (m.state[s].value[v][block] != value)
					k->states &= ~(1ull << s);
		}
		if (!k->states)
			violation("wrong-data", "backup %s has no instant of its time", k->name);
		close_volume(export);
		run_surely("cannot-delete", format("volume delete %s --with-snapshots", name));
	}
	k->was_restored = true;
	count_event("restores");
}

static void check_restore(struct known *k)
{
	const char *prefix = format("r%u-", m.serial++);
	const char *line = format("backup restore " FOLDER "/%s --prefix %s", k->name, prefix);

	check_content(k, run_surely("not-restored", line), prefix);
}

static void check_history(uint64_t oldest, uint64_t newest)
{
	const uint64_t days = (uint64_t)(m.retain - 1) * m.full_every;

	if (!m.has_lost_files && days && oldest > m.known->time &&
	    oldest + days * DAY_S - DAY_S / 2 > newest)
		violation("history-lost", "the backups cover less than %lu days", days);
}

/* A listing cannot see the damage that only a read finds. */
static void check_backups(const char *verb, bool restores_all)
{
	const json_t *list =
		json_object_get(command_json(run(format("backup %s " FOLDER, verb))), "backups");
	const size_t n = json_array_size(list);
	bool is_damaged = false, is_good = true;
	struct known *k = NULL, *first = NULL;

	for (size_t i = 0; i < n; i++) {
		const json_t *o = json_array_get(list, i);

		k = learn_backup(o);
		first = first ?: k;
		is_damaged = k->is_damaged || (is_damaged && !k->is_full);
		is_good = json_is_true(json_object_get(o, "restorable"));
		if (!is_good && !m.has_lost_files)
			violation("backup-lost", "%s", json_dumps(o, 0));
		if (is_good && (!is_damaged || !strcmp(verb, "verify")) &&
		    (restores_all || !k->was_restored || !random_below((uint32_t)n * 2)))
			check_restore(k);
	}
	if (!n && m.nknown && !m.has_lost_files)
		violation("backup-lost", "the folder is empty");
	if (k)
		check_history(first->time, k->time);
	if (!is_good && strstr(run("backup list")->process->output[0].bytes, "\"ok\""))
		violation("wrong-health", "backup %s is known to be broken", k->name);
}

void backups_on_fuse(void)
{
	struct job *j = m.jobs;

	trace("FAULT: stopped or killed");
	m.was_killed = true;
	if (!m.is_replacing && chance(50)) {
		while (j->command != self->command)
			j++;
		process_pause(j->stopped = self, 24 * NS_HOUR);
		return;
	}
	count_coverage(FAULT_kill);
	if (self->parent)
		process_kill(self, SIGKILL);
	command_stop(self->command, self->parent || chance(75) ? SIGKILL : SIGTERM);
}

static void end_job(struct job *j)
{
	if (!j->command)
		return;
	j->command->process->fuse = 0;
	if (j->stopped)
		process_resume(j->stopped);
	command_await(j->command);
	if (j->backup && has_succeeded(j->command))
		check_content(j->backup, j->command, j->prefix);
	*j = (struct job){0};
}

static void end_jobs(void)
{
	for (unsigned i = 0; i < COUNT(m.jobs); i++)
		end_job(&m.jobs[i]);
}

/* It runs until it has ended, or was stopped. */
static struct job *start_job(unsigned host, const char *line)
{
	struct job *j = &m.jobs[random_below(COUNT(m.jobs))];

	end_job(j);
	*j = (struct job){script_start(host, line), .begun_s = now_s()};
	if (chance(55))
		j->command->process->fuse = 1 + random_below(16u << random_below(6));
	if (chance(30))
		write_blocks(3);
	for (uint64_t end = world.now + COMMAND_LIMIT_NS; is_running(j->command) && !j->stopped;)
		if (!process_await(j->command->process, 100 * NS_MS) && world.now > end)
			violation("never-ends", "xbd %s", line);
	return j;
}

static void check_readers(void)
{
	for (const struct job *j = m.jobs; j < m.jobs + COUNT(m.jobs); j++)
		if (j->backup && is_running(j->command) && !m.has_lost_files &&
		    now_s() < j->begun_s + DAY_S &&
		    strstr(command_errors(j->command), "reading backup") &&
		    !file_find(format(FOLDER "/%s", j->backup->name)))
			violation("read-deleted", "xbd %s", j->command->line);
}

static void start_restore(void)
{
	const char *path = script_find_path(FOLDER "/*Z", chance(60) ? 0 : -1);
	const char *prefix = format("j%u-", m.serial++);

	for (struct known *k = m.known; path && k < m.known + m.nknown; k++)
		if (!strcmp(k->name, basename(path))) {
			struct job *j =
				start_job(random_host(),
					  format("backup restore %s --prefix %s", path, prefix));

			j->backup = k;
			j->prefix = prefix;
		}
}

static void damage_file(void)
{
	const char *path =
		script_find_path(chance(85) ? FOLDER "/*Z/*.xbd" : FOLDER "/*Z/backup.json",
				 -1 - (int)random_below(4));
	struct file *f = path ? file_find(path) : NULL;

	for (struct known *k = m.known; f && k < m.known + m.nknown; k++) {
		if (!strstr(path, k->name) || k->is_damaged)
			continue;
		trace("FAULT: %s is damaged", path);
		m.has_lost_files = k->is_damaged = true;
		if (strstr(path, ".json") || chance(30))
			nas_remove(path);
		else
			f->content.bytes[random_below((uint32_t)f->content.len)] ^= 1;
	}
}

/* The server is well again afterwards, so that the checks can run. */
static void run_beside_fault(void)
{
	if (chance(25))
		nas.hung_until = world.now + random_below(100) * NS_S;
	else
		*(chance(35) ? &nas.is_absent : chance(60) ? &nas.is_full : &nas.garbles) = true;
	trace("FAULT: of the file server");
	start_job(NODES_MAX, chance(50) ? "backup run --due" : format("backup run %s", m.name[0]));
	nas = (struct nas){.files = nas.files, .mount_point = nas.mount_point};
}

static void change_key(void)
{
	const char *key = format("key%u", m.serial++);

	for (struct job *j = m.jobs; j < m.jobs + COUNT(m.jobs); j++)
		if (j->backup) /* its volumes keep the present key */
			end_job(j);
	for (unsigned v = 0; v < m.members; v++)
		run_surely("setup", format("volume rekey %s --new-key-command %s", m.name[v], key));
	conf_set(&world.conf, "export.volume_key_command", key, NULL, 0);
}

/* The first letter decides on which page of a list it is. */
static void rename_volume(unsigned v)
{
	const char *name = format("%c%u-%u", 'a' + random_below(26), v, m.serial++);

	close_volume(m.export[v]);
	if (has_succeeded(run(format("volume rename %s %s", m.name[v], name))))
		m.name[v] = name;
	m.export[v] = open_volume(NODES_MAX + 1, m.name[v]);
}

/* The timer drops the volumes that it takes for deleted from their schedule. */
static void rename_between_pages(unsigned v)
{
	struct command *c = script_start(NODES_MAX, "backup run --due");
	struct process *reader = script_run_until(c, "page volume");

	if (reader) {
		rename_volume(v);
		count_event("renames between pages");
		process_resume(reader);
	}
	command_await(c);
	if (!strstr(run("backup list")->process->output[0].bytes, format("\"%s\"", m.name[v])))
		violation("schedule-lost", "volume %s has no schedule any more", m.name[v]);
}

static bool has_stopped_run(void)
{
	for (const struct job *j = m.jobs; j < m.jobs + COUNT(m.jobs); j++)
		if (j->stopped && !j->backup)
			return true;
	return false;
}

static void take_step(void)
{
	const unsigned choice = random_below(100), v = random_below(m.members);

	write_blocks(random_below(4));
	if (choice < 35) {
		script_advance_days(1);
		start_job(NODES_MAX, "backup run --due");
	} else if (choice < 50) {
		start_job(random_host(),
			  format("backup run %s%s", m.name[v], chance(50) ? " --full" : ""));
	} else if (choice < 54) {
		end_jobs();
		check_backups("list", false);
		backups_replace_volumes();
	} else if (choice < 62) {
		start_restore();
	} else if (choice < 72) {
		script_advance_days(chance(50));
		run_beside_fault();
	} else if (choice < 80 && has(FAULT_loss)) {
		damage_file();
	} else if (choice < 84 && has(WITH_ENCRYPTION)) {
		change_key();
	} else if (choice < 88 && !has_stopped_run()) { /* that may have opened the volume */
		rename_volume(v);
	} else if (choice >= 95 && world.page_keys && !has_stopped_run()) {
		rename_between_pages(v);
	} else if (choice < 91) {
		(void)run(format("volume resize %s --size %uM --thin", m.name[v], 2 + m.serial++));
	} else {
		end_job(&m.jobs[random_below(COUNT(m.jobs))]);
	}
	check_readers();
	check_backups(chance(15) ? "verify" : "list", false);
}

static void create_volumes(void)
{
	m.members = 1 + random_below(MEMBERS);
	m.full_every = 1 + random_below(4);
	m.retain = 1 + random_below(3);
	m.nstates = 1;
	for (unsigned v = 0; v < m.members; v++) {
		m.name[v] = format("v%u", v);
		run_surely("setup",
			   format("volume create v%u --size 1M --shard-size 128M --replicas %u%s%s",
				  v, chance(70) ? 1 : 3, chance(50) ? " --thin" : "",
				  has(WITH_ENCRYPTION) ? " --encrypt" : ""));
		m.export[v] = open_volume(NODES_MAX + 1, m.name[v]);
	}
	if (world.page_keys)
		run_surely("setup", "volume create other --size 1M --replicas 1 --thin");
	run_surely("setup", format("backup add v0%s --to /nas --full-every %u --retain %u",
				   m.members > 1 ? " v1" : "", m.full_every, m.retain));
	write_blocks(12);
}

void backups_run_seed(void)
{
	char *status, *note;

	create_volumes();
	for (unsigned steps = 8 + random_below(14); steps--;)
		take_step();
	end_jobs();
	check_backups("verify", false);
	task_sleep(15 * NS_S); /* the locks of killed runs expire */
	script_advance_days(2);
	run_surely("stays-unhealthy", "backup run --due");
	check_backups("verify", true);
	status = json_dumps(json_object_get(command_json(run("status")), "warnings"), 0);
	while (m.has_lost_files && (note = strstr(status, "BACKUP_HISTORY_DAMAGED")))
		*note = '-';
	if (!m.nknown || m.known[m.nknown - 1].time + DAY_S < now_s() || strstr(status, "BACKUP_"))
		violation("stays-unhealthy", "%s", status);
	if (script_find_path(FOLDER "/*.unfinished", 0))
		violation("space-leak", "an unfinished backup stays");
}
