// SPDX-License-Identifier: BSD-2-Clause
// Numbers and states as text. An unknown number is a dash.

export const BLOCK_BYTES = 4096;
const UNKNOWN = '–';
const HEALTH_TONES = new Map([
	['healthy', 'good'], ['degraded', 'warn'], ['unknown', 'idle'], ['at risk', 'risk'], ['down', 'bad']]);
const HEALTHS = [...HEALTH_TONES.keys()];

export const toneOf = health => HEALTH_TONES.get(health) ?? 'idle';
export const severityOf = health => HEALTHS.indexOf(health);
export const compareNames = new Intl.Collator('en', {numeric: true}).compare;
export const sum = (items, value) => items.reduce((total, item) => total + (value(item) || 0), 0);

function scaled(n, base, units) {
	let i = 0;

	if (!Number.isFinite(n))
		return UNKNOWN;
	for (; n >= 999.5 && i < units.length - 1; i++)
		n /= base;
	return Number(n.toPrecision(3)) + units[i];
}

export const bytes = n => scaled(n, 1024, [' B', ' KiB', ' MiB', ' GiB', ' TiB', ' PiB']);
export const rate = n => scaled(n < 10 ? Math.round(n * 10) / 10 : Math.round(n), 1000, ['', 'k', 'M']);
export const latency = ns => ns === 0 ? '0' : scaled(ns, 1000, [' ns', ' µs', ' ms', ' s']);
export const percent = fraction => `${Math.floor(fraction * 100)}%`;
export const count = n => n.toLocaleString('en');
export const plural = (n, noun) => `${count(n)} ${noun}${n === 1 ? '' : 's'}`;
export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1);

export function duration(s) {
	return s < 120 ? `${Math.round(s)} s` : s < 7200 ? `${Math.round(s / 60)} min` : `${Math.round(s / 3600)} h`;
}

// One word for the findings about a node or a replica; '' if there are none.
export const labelOf = findings => !findings.length ? ''
	: findings.every(f => f.code.includes('RESYNCING')) ? 'resyncing'
		: findings.every(f => f.passes) ? 'recovering' : 'needs attention';

// Array of [key, items], in the order of their first items.
export function groupBy(items, keyOf) {
	const groups = new Map();

	for (const item of items) {
		const key = keyOf(item);

		if (!groups.has(key))
			groups.set(key, []);
		groups.get(key).push(item);
	}
	return [...groups];
}

export const byName = items => new Map((items ?? []).map(item => [item.name, item]));
