// SPDX-License-Identifier: BSD-2-Clause
// The table of clients outside the cluster and their paths, those that need attention first.
import {badge, el, limit} from './dom.js';

const paths = v => v.active.length + v.standby.length;
const lacksPaths = v => paths(v) > 0 && paths(v) < v.portals.length + v.missing_portals.length;
const tone = v => v.state === 'waiting' ? 'bad' : lacksPaths(v) ? 'warn' : v.state === 'connected' ? 'good' : 'idle';
const rank = v => ['bad', 'warn', 'good', 'idle'].indexOf(tone(v));

function row(v) {
	return el('tr',
		el('th', {scope: 'row'}, v.client),
		el('td', v.name),
		el('td.health', badge(tone(v), v.state)),
		el('td', [...v.active, ...v.nbd.map(host => `${host} (NBD)`)].join(', ')),
		el('td.wide', v.standby.join(', ')));
}

export function clients({status}) {
	const all = (status.remote_clients ?? []).flatMap(c => c.volumes.map(v => ({...v, client: c.name})));
	const [shown, more] = limit('clients', all.sort((a, b) => rank(a) - rank(b)), 10);
	const columns = [['', 'Client'], ['', 'Volume'], ['', 'State'], ['', 'Active path'], ['.wide', 'Standby paths']];

	return all.length > 0 && [
		el('h2', 'Clients'),
		el('div.card.table', el('table',
			el('thead', el('tr', null, columns.map(([kind, title]) => el(`th${kind}`, {scope: 'col'}, title)))),
			el('tbody', null, shown.map(row)))),
		more];
}
