// SPDX-License-Identifier: BSD-2-Clause
// The table of mirrored volumes, those that need attention first.
import {badge, el, limit} from './dom.js';
import {bytes, duration} from './format.js';

const isWell = m => m.age_s !== null && !m.behind && !m.error && ['primary', 'secondary'].includes(m.role);

function row(m) {
	return el('tr',
		el('th', {scope: 'row'}, m.volume),
		el('td', m.role),
		el('td.health', badge(m.role === 'diverged' ? 'bad' : isWell(m) ? 'good' : 'warn',
			m.age_s === null ? 'no copy yet' : duration(m.age_s))),
		el('td.number', duration(m.every_s)),
		el('td.number.wide', bytes(m.sent)));
}

export function mirrors({status}) {
	const all = [...status.mirrors ?? []].sort((a, b) => isWell(a) - isWell(b));
	const [shown, more] = limit('mirrors', all, 10);
	const columns = [['', 'Volume'], ['', 'Role'], ['', 'Age of the copy'], ['.number', 'Every'],
		['.number.wide', 'Last round']];

	return all.length > 0 && [
		el('h2', 'Mirrors'),
		el('div.card.table', el('table',
			el('thead', el('tr', null, columns.map(([kind, title]) => el(`th${kind}`, {scope: 'col'}, title)))),
			el('tbody', null, shown.map(row)))),
		more];
}
