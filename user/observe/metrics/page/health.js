// SPDX-License-Identifier: BSD-2-Clause
// The summary, the findings and the repairs. Every judgment is that of "xbd status".
import {badge, bar, el, heading, limit} from './dom.js';
import {BLOCK_BYTES, byName, bytes, count, duration, groupBy, percent, plural, sentence, severityOf, sum, toneOf} from './format.js';
import {hasFill} from './servers.js';

const NAMES_MAX = 4;

const tile = (title, value, ...detail) => el('div.tile', el('h3', title), el('b', value), el('p.muted', null, detail));

function spaceTile(disks, df) {
	const usual = groupBy(df?.volumes ?? [], v => v.replicas).sort((a, b) => b[1].length - a[1].length)[0]?.[0] ?? 3;
	const free = df?.usable.find(u => u.replicas === usual)?.free;

	return tile('Space used', `${bytes(sum(disks, n => n.size - n.free))} of ${bytes(sum(disks, n => n.size))}`,
		df ? `${bytes(free)} usable with ${plural(usual, 'replica')}` : 'on running nodes');
}

export function summary({status, df, nodes, hosts, volumes}, meanings, isStale) {
	const running = nodes.filter(n => n.state === 'running').length;
	const healthy = volumes.filter(v => v.health === 'healthy').length;

	return el('div.card.summary',
		el(`div.verdict.${isStale ? 'idle' : toneOf(status.health)}`,
			el('h1', isStale ? `Last seen ${status.health}` : sentence(status.health)),
			el('p.muted', isStale ? 'The current state is not known' : sentence(meanings[status.health] ?? '')),
			!status.cluster && el('p.muted', 'Without the metadata, only this host is shown')),
		tile('Nodes running', `${count(running)} of ${count(nodes.length)}`,
			status.hosts?.length ? `${count(hosts.filter(h => h.state === 'up').length)} of ${plural(hosts.length, 'host')} up`
				: `on ${plural(new Set(nodes.map(n => n.server)).size, 'server')}`),
		!status.cluster && !volumes.length ? tile('Volumes healthy', '–', 'not known')
			: tile('Volumes healthy', `${count(healthy)} of ${count(volumes.length)}`,
				`${bytes(sum(volumes, v => v.size))} provisioned`),
		spaceTile(nodes.filter(hasFill), df));
}

// Commands stand in double quotes.
const withCommands = text => text.split(/"([^"]+)"/).map((part, i) => i % 2 ? el('code', part) : part);

function subjects(findings) {
	const names = [...new Set(findings.map(f => f.name))], rest = names.length - NAMES_MAX;

	return `${findings[0].kind}${names.length > 1 ? 's' : ''} ${names.slice(0, NAMES_MAX).join(', ')}` +
		(rest > 0 ? ` and ${count(rest)} more` : '');
}

// Most severe first; identical findings of several subjects share an entry.
function group(findings) {
	return groupBy(findings.toSorted((a, b) => severityOf(b.level) - severityOf(a.level)),
		f => JSON.stringify([f.kind, f.cause, f.remedy])).map(([, same]) => same);
}

function finding(same, all = []) {
	const [f] = same;
	const consequences = f.code === 'HOST_DOWN' ? all.filter(other => other.caused_by_host === f.name) : [];
	const [shown, more] = limit(`host ${f.name}`, group(consequences), 4);

	return el('li',
		el('div.subject', f.level !== 'note' && badge(toneOf(f.level), f.level),
			el('b', sentence(subjects(same))), el('span.code', f.code)),
		el('p', null, withCommands(sentence(f.cause))),
		f.remedy && el('p.remedy', null, withCommands(sentence(f.remedy))),
		shown.length > 0 && [el('ul.consequences', null, shown.map(some => finding(some))), more]);
}

// Hosts that are down come first, each above its consequences.
function findingList(id, title, findings) {
	const hosts = findings.filter(f => f.code === 'HOST_DOWN');
	const others = findings.filter(f => !hosts.includes(f) && !f.caused_by_host);
	const [shown, more] = limit(id, [...hosts.map(f => [f]), ...group(others)], 5);

	return shown.length > 0 && [heading(title), el('ul.card.findings', null, shown.map(same => finding(same, findings))), more];
}

export const problems = ({status}) =>
	findingList('problems', 'Needs attention', status.warnings.filter(f => f.level !== 'note' && !f.passes));

export const notes = ({status}) =>
	findingList('notes', 'Notes', [...status.warnings.filter(f => f.level === 'note'), ...status.notes]);

// The size of the volume's shards on the node that is being resynced.
function replicaBytes(volume, node) {
	return sum(volume?.shards ?? [], s => s.members.some(m => m.node === node) && s.blocks * BLOCK_BYTES) ||
		volume?.size;
}

function progress(same, volumes) {
	const left = sum(same, f => f.resync_bytes), speed = sum(same, f => f.resync_rate);
	const size = sum(same, f => replicaBytes(volumes.get(f.name), f.node));
	const done = Math.max(0, 1 - left / size);

	return el('div.progress', bar('first', done, 'In sync'), el('span.muted', [
		size && `${percent(done)} in sync`,
		`${same[0].code === 'REPLICAS_RESYNCING' ? 'at most' : 'at least'} ${bytes(left)} left`,
		speed ? `${bytes(speed)}/s, about ${duration(left / speed)}`
			: same[0].resync_rate === 0 && 'no progress at the moment',
	].filter(Boolean).join(' · ')));
}

function repair(same, volumes) {
	const [f] = same, owners = new Set(same.map(other => volumes.get(other.name)?.owner));

	return el('li',
		el('div.subject', el('b', sentence(subjects(same))), el('span.code', f.code)),
		el('p', sentence(f.cause)),
		f.resync_bytes >= 0 ? progress(same, volumes) : f.code === 'REPLICAS_RESYNCING_ELSEWHERE' &&
			el('p.muted', `The page of the owner shows the bytes left: ${[...owners].join(', ')}`));
}

export function repairs({status, volumes}) {
	const [shown, more] = limit('repairs', group(status.warnings.filter(f => f.passes)), 4);
	const complete = sum(volumes, v => v.copies), wanted = sum(volumes, v => v.replicas), named = byName(volumes);

	return shown.length > 0 && [
		heading('Repairs in progress', 'No action needed'),
		el('ul.card.findings',
			complete < wanted && el('li', el('b', 'Whole cluster'), el('div.progress',
				bar('first', complete / wanted, 'Replicas in sync'),
				el('span.muted', `${count(complete)} of ${plural(wanted, 'replica')} in sync`))),
			shown.map(same => repair(same, named))),
		more];
}
