// SPDX-License-Identifier: BSD-2-Clause
// The table of volumes.
import {sparkline} from './chart.js';
import {badge, el, limit} from './dom.js';
import {byName, bytes, compareNames, duration, groupBy, labelOf, latency, rate, severityOf, toneOf} from './format.js';
import {busyness, history, volumeRates} from './rates.js';
import {nodeTone} from './servers.js';

const NODES_MAX = 5;

const byHealth = (a, b) => severityOf(b.health) - severityOf(a.health);
const ORDERS = {
	busy: (a, b) => Math.max(b.busy, 0) - Math.max(a.busy, 0) || byHealth(a, b) || b.busy - a.busy,
	health: byHealth,
	size: (a, b) => b.size - a.size,
	name: () => 0,
};

// The nodes of a volume: [{name, tone, remark}], those with a problem first.
function listReplicas(record, exported, findings, nodes) {
	const members = [...exported?.shards?.flatMap(s => s.replicas) ?? record?.shards.flatMap(s => s.members) ?? [],
		...record?.witness ? [{...record.witness, witness: true}] : []];

	return groupBy(members, m => m.node).map(([name, same]) => {
		const node = nodes.get(name), isDown = node && node.state !== 'running';
		const problem = isDown ? node.state : same.find(m => m.state && m.state !== 'synced')?.state ??
			same.find(m => m.move)?.move ?? labelOf(findings.filter(f => f.node === name));

		return {name, tone: isDown ? nodeTone(node) : problem ? 'warn' : 'plain',
			remark: problem || (same.some(m => m.witness) && 'witness')};
	}).sort((a, b) => (a.tone === 'plain') - (b.tone === 'plain') || compareNames(a.name, b.name));
}

// list: the output of "xbd volume list", if it is there yet.
export function listVolumes(status, list, nodes) {
	const records = byName(list?.volumes), exports = byName(status.exports), named = byName(nodes);
	const servers = new Map(nodes.map(n => [n.ip, n.server]));
	const findings = new Map(groupBy(status.warnings.filter(f => f.level !== 'note'), f => f.name));
	const backups = new Map(status.backups?.flatMap(b => b.volumes.map(name => [name, b])));
	const local = status.exports.map(e =>
		({name: e.name, health: e.health, size: e.volume?.size, state: e.error ? 'unknown' : 'exported here'}));

	return [...byName([...local, ...status.cluster?.volumes ?? []]).values()].map(v => ({
		...v,
		used: records.get(v.name)?.used,
		shards: records.get(v.name)?.shards,
		backup: Array.isArray(status.backups) && (backups.get(v.name) ?? {state: 'none'}),
		owner: v.owner_host || (v.state === 'exported here' ? 'this host' : v.owner ? servers.get(v.owner) ?? v.owner
			: v.state === 'not exported' ? 'idle' : v.state),
		isOpen: v.state === 'exported here' || !!v.owner,
		nodes: listReplicas(records.get(v.name), exports.get(v.name), findings.get(v.name) ?? [], named),
	})).sort((a, b) => compareNames(a.name, b.name));
}

function replicas(v) {
	return [
		v.replicas > 0 && v.state !== 'unknown' && el('span.copies', `${v.copies} of ${v.replicas}`),
		v.nodes.slice(0, NODES_MAX).map(n => el(`span.chip.${n.tone}`, n.name, n.remark && `: ${n.remark}`)),
		v.nodes.length > NODES_MAX && el('span.muted', `+${v.nodes.length - NODES_MAX}`)];
}

function backup({state, newest}) {
	const age = newest && `${duration(Math.max(0, Date.now() / 1000 - newest))} ago`;

	if (state === 'failed' || state === 'overdue')
		return badge('warn', age ? `${state}, ${age}` : state);
	return age || el('span.muted', state);
}

function row(v, selected) {
	const io = volumeRates(history.at(-1), v.name), isMeasured = v.busy >= 0;

	return el(v.name === selected ? 'tr.selected' : 'tr',
		el('th', {scope: 'row'},
			isMeasured ? el('button', {'data-select': v.name, title: 'Show in the charts'}, v.name) : v.name),
		el('td.health', badge(toneOf(v.health), v.health)),
		el(v.isOpen ? 'td.owner' : 'td.owner.muted', v.owner),
		el('td.replicas', null, replicas(v)),
		el('td.backup', v.backup && backup(v.backup)),
		el('td.number.size', Number.isFinite(v.used) && el('span.muted', `${bytes(v.used)} of `), bytes(v.size)),
		el('td.spark.wide', v.busy > 0 && sparkline(v.name)),
		el('td.number.iops', isMeasured && rate(io.ops)),
		el('td.number.wide', isMeasured && `${bytes(io.bytes)}/s`),
		el('td.number.latency', isMeasured && latency(io.ns)));
}

function matches(v, words) {
	const text = [v.name, v.health, v.owner, ...v.nodes.map(n => n.name)].join(' ').toLowerCase();

	return words.every(word => text.includes(word));
}

export function volumeTable({status, volumes}, {filter, order, selected}) {
	const words = filter.toLowerCase().split(/\s+/);
	const found = volumes.filter(v => matches(v, words)).map(v => ({...v, busy: busyness(v.name)}));
	const [shown, more] = limit('volumes', found.sort(ORDERS[order]), 20);
	const columns = [['', 'Name'], ['', 'Health'], ['', 'Owner'], ['', 'Replicas in sync'], ['', 'Backup'],
		['.number', 'Used'], ['.wide', ''], ['.number', 'IOPS'], ['.number.wide', 'Throughput'], ['.number', 'Latency']];

	if (!found.length)
		return el('p.card.empty.muted', volumes.length ? 'No volume matches the filter.'
			: status.cluster ? 'No volumes.' : 'The volumes are not known without the metadata.');
	return [
		el('div.card.table', el('table',
			el('thead', el('tr', null, columns.map(([kind, title]) => el(`th${kind}`, {scope: 'col'}, title)))),
			el('tbody', null, shown.map(v => row(v, selected))))),
		more,
		history.length > 1 && shown.some(v => v.isOpen && v.busy < 0) &&
			el('p.footnote.muted', 'The I/O of a volume appears if its owner runs xbd-metrics, and UDP port 7115 is open.')];
}
