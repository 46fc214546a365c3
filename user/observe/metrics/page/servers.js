// SPDX-License-Identifier: BSD-2-Clause
// Servers with their disks, and the members of etcd.
import {badge, bar, el, heading, limit} from './dom.js';
import {BLOCK_BYTES, byName, bytes, compareNames, groupBy, labelOf, latency, percent, plural, rate} from './format.js';
import {history} from './rates.js';

const withoutPort = address => address.replace(/:\d+$/, '').replace(/^\[|\]$/g, '');

// A daemon of this host that the metadata does not list, or not now.
function localNode({name, listen, error, witness, store}) {
	return {name, witness, address: listen ?? '', size: store?.slots * BLOCK_BYTES, free: store?.slots_free * BLOCK_BYTES,
		shards: store?.shards, state: error ? 'unknown' : store?.failed ? 'failed' : 'running'};
}

export function listNodes(status, load) {
	const local = byName(status.nodes), sampled = byName(load?.nodes);
	const findings = new Map(groupBy(status.warnings.filter(f => f.level !== 'note'),
		f => f.node ?? (f.kind === 'node' && f.name)));

	return [...byName([...status.nodes.map(localNode), ...status.cluster?.nodes ?? []]).values()].map(n => ({
		...n,
		ip: withoutPort(n.address),
		server: sampled.get(n.name)?.host || withoutPort(n.address) || 'this host',
		datapath: local.get(n.name)?.net?.mode ?? sampled.get(n.name)?.datapath,
		problem: labelOf(findings.get(n.name) ?? []),
	}));
}

export const hasFill = n => !n.witness && n.size > 0 && ['running', 'no space'].includes(n.state);
export const nodeTone = n => n.state === 'running' ? 'good' : n.state === 'unknown' ? 'idle' : 'bad';

function disk(n) {
	const io = history.at(-1)?.nodes.get(n.name)?.disk;
	const fill = 1 - n.free / n.size;

	return el('li',
		el('div.split', el('b', n.name),
			n.state === 'running' && n.problem ? badge('warn', n.problem) : badge(nodeTone(n), n.state)),
		hasFill(n) && bar('first', fill, 'Fill'),
		el('div.split.muted',
			el('span', n.witness ? 'witness'
				: hasFill(n) ? `${percent(fill)} of ${bytes(n.size)}` : bytes(n.size), n.drained && ', drained'),
			el('span', [n.datapath, io && `${rate(io.ops)} IOPS`, io?.ops && latency(io.ns)]
				.filter(Boolean).join(' · '))));
}

export function servers({nodes}) {
	const needsAttention = ([, disks]) => disks.some(n => n.problem || n.state !== 'running');
	const [shown, more] = limit('servers', groupBy(nodes, n => n.server)
		.sort((a, b) => needsAttention(b) - needsAttention(a) || compareNames(a[0], b[0])), 9);

	return nodes.length > 0 && [
		heading('Servers and disks'),
		el('div.cards', null, shown.map(([name, disks]) => el('div.card.server',
			el('div.split', el('h3', name), name !== disks[0].ip && el('span.muted', disks[0].ip)),
			el('ul', null, disks.sort((a, b) => compareNames(a.name, b.name)).map(disk))))),
		more];
}

const memberTone = state => ['leader', 'follower'].includes(state) ? 'good' : state === 'down' ? 'bad' : 'warn';

export function etcd({status: {etcd: e}}) {
	return e && [
		heading('Metadata', e.quorum ? `etcd has its quorum; ${e.spare} of ${plural(e.voters, 'voting member')} may fail`
			: 'etcd has no quorum'),
		el('div.cards', null, e.members.toSorted((a, b) => compareNames(a.name, b.name)).map(m => el('div.card.member',
			el('div.split', el('b', m.name || m.id), badge(memberTone(m.state), m.state)),
			el('div.split.muted', el('span', m.client_url || m.peer_url), m.responds && el('span', bytes(m.db_size))))))];
}
