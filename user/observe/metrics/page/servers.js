// SPDX-License-Identifier: BSD-2-Clause
// Hosts with their disks, and the members of etcd.
import {badge, bar, el, heading, limit} from './dom.js';
import {BLOCK_BYTES, byName, bytes, compareNames, groupBy, labelOf, latency, percent, plural, rate} from './format.js';
import {history} from './rates.js';

const withoutPort = address => address.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');

// A daemon of this host that the metadata does not list, or not now.
function localNode({name, listen, error, witness, store}) {
	return {name, witness, address: listen ?? '', size: store?.slots * BLOCK_BYTES, free: store?.slots_free * BLOCK_BYTES,
		shards: store?.shards, state: error ? 'unknown' : store?.failed ? 'failed' : 'running'};
}

// known: the last status that had the metadata, or null.
export function listNodes(status, load, known) {
	const local = byName(status.nodes), sampled = byName(load?.nodes);
	const findings = new Map(groupBy(status.warnings.filter(f => f.level !== 'note'),
		f => f.node ?? (f.kind === 'node' && f.name)));
	const disks = new Map((status.hosts?.length ? status : known)?.hosts
		?.flatMap(h => h.disks?.map(d => [d.node, {...d, host: h.name}]) ?? []));
	// Nodes reply to the samples without the metadata, too.
	const former = status.cluster ? [] : known?.cluster.nodes.map(n =>
		({...n, size: undefined, state: sampled.get(n.name)?.disk ? 'running' : 'unknown'})) ?? [];
	const hosts = byName([...former, ...status.cluster?.nodes ?? []]);

	return [...byName([...former, ...status.nodes.map(localNode), ...status.cluster?.nodes ?? []]).values()].map(n => ({
		...n,
		ip: withoutPort(n.address),
		server: hosts.get(n.name)?.host || disks.get(n.name)?.host || sampled.get(n.name)?.host ||
			withoutPort(n.address) || 'this host',
		device: disks.get(n.name),
		datapath: local.get(n.name)?.net?.mode ?? sampled.get(n.name)?.datapath,
		problem: labelOf(findings.get(n.name) ?? []),
	}));
}

// Those of a managed cluster, and the machines of any other nodes; each with its `nodes`.
export function listHosts(status, nodes, known) {
	const listed = status.hosts?.length ? status.hosts
		: !status.cluster && known?.hosts?.map(h => ({...h, state: 'unknown', problem: ''})) || [];
	const hosts = byName(listed.map(h => ({...h, nodes: []})));

	for (const [name, own] of groupBy(nodes, n => n.server))
		hosts.set(name, {name, address: own[0].ip, ...hosts.get(name), nodes: own});
	return [...hosts.values()];
}

export const hasFill = n => !n.witness && n.size > 0 && ['running', 'no space'].includes(n.state);
export const nodeTone = n => n.state === 'running' ? 'good' : n.state === 'unknown' ? 'idle' : 'bad';

function disk(n) {
	const io = history.at(-1)?.nodes.get(n.name)?.disk;
	const fill = 1 - n.free / n.size;

	return el('li',
		el('div.split', el('b', n.name),
			n.state === 'running' && n.problem ? badge('warn', n.problem) : badge(nodeTone(n), n.state)),
		n.device?.path && el('p.facts.muted', n.device.path, n.device.serial && ` · serial ${n.device.serial}`),
		hasFill(n) && bar('first', fill, 'Fill'),
		el('div.split.muted',
			el('span', n.witness ? 'witness'
				: hasFill(n) ? `${percent(fill)} of ${bytes(n.size)}` : bytes(n.size), n.drained && ', drained'),
			el('span', [n.datapath, io && `${rate(io.ops)} IOPS`, io?.ops && latency(io.ns)]
				.filter(Boolean).join(' · '))));
}

const HOST_TONES = new Map([['up', 'good'], ['down', 'bad']]);

function server(h) {
	const facts = [h.name !== h.address && h.address, h.zone && `zone ${h.zone}`, h.rack && `rack ${h.rack}`,
		h.version && `xbd ${h.version}`].filter(Boolean);

	return el('div.card.server',
		el('div',
			el('div.split', el('h3', h.name), h.state ? badge(HOST_TONES.get(h.state) ?? 'idle', h.state)
				: el('span.muted', facts)),
			h.state && el('p.facts.muted', facts.join(' · ')),
			h.problem && el('p.facts.problem', h.problem)),
		el('ul', null, h.nodes.toSorted((a, b) => compareNames(a.name, b.name)).map(disk),
			(!h.nodes.length || h.standbys?.length > 0) && el('li.facts.muted', [!h.nodes.length && 'No disks',
				h.standbys?.length && `Standby for ${plural(h.standbys.length, 'volume')}`].filter(Boolean).join(' · '))));
}

export function servers({hosts}) {
	const needsAttention = h => h.state === 'down' || !!h.problem || h.nodes.some(n => n.problem || n.state !== 'running');
	const [shown, more] = limit('servers',
		hosts.toSorted((a, b) => needsAttention(b) - needsAttention(a) || compareNames(a.name, b.name)), 9);

	return hosts.length > 0 && [heading('Hosts and disks'), el('div.cards', null, shown.map(server)), more];
}

const memberTone = state => ['leader', 'follower'].includes(state) ? 'good' : state === 'down' ? 'bad' : 'warn';

export function etcd({status: {etcd: e}}) {
	return e && [
		heading('Metadata', e.quorum ? `etcd has its quorum; ${e.spare} of ${plural(e.voters, 'voting member')} may fail`
			: 'etcd has no quorum'),
		el('div.cards', null, e.members.toSorted((a, b) => compareNames(a.name, b.name)).map(m => el('div.card.member',
			el('div.split', el('b', m.name || m.id), badge(memberTone(m.state), m.state)),
			el('div.split.muted', el('span', m.client_url || m.peer_url), m.db_size > 0 && el('span', bytes(m.db_size))))))];
}
