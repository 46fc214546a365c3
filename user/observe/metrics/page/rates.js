// SPDX-License-Identifier: BSD-2-Clause
// Turns the counters of load.json into rates, and keeps the last minutes of them.
import {byName, sum} from './format.js';

export const HISTORY_MS = 300000;
const BUSY_SAMPLES = 5; // the order of volumes follows their mean, so that rows seldom jump

// Oldest first: {at, isAfterGap, volumes, nodes}. The two map a name to its rates.
export const history = [];
let previous = null;

// NaN stands for what is not measured. An idle volume has no latency.
function subtract(now, before, seconds) {
	const ops = (now.ops - before.ops) / seconds;

	return {ops, bytes: (now.bytes - before.bytes) / seconds, ns: (now.ns - before.ns) / seconds / ops};
}

export function combine(rates) {
	const timed = rates.filter(r => Number.isFinite(r.ns));

	return {
		ops: rates.length ? sum(rates, r => r.ops) : NaN,
		bytes: sum(rates, r => r.bytes),
		ns: sum(timed, r => r.ns * r.ops) / sum(timed, r => r.ops),
	};
}

// Leaves out the daemons that did not reply both times, or have restarted in between.
function findRates(daemons, earlier, keys) {
	const old = byName(earlier), rates = new Map();

	for (const now of daemons) {
		const before = old.get(now.name), seconds = (now.uptime_ms - before?.uptime_ms) / 1000;

		if (seconds > 0 && keys.every(key => now[key].ops >= before[key].ops))
			rates.set(now.name,
				Object.fromEntries(keys.map(key => [key, subtract(now[key], before[key], seconds)])));
	}
	return rates;
}

export function record({data, at, everyMs}) {
	if (!data || data === previous?.data)
		return;
	if (previous && at - previous.at < 3 * everyMs + 5000)
		history.push({
			at,
			isAfterGap: history.at(-1)?.at !== previous.at,
			volumes: findRates(data.volumes, previous.data.volumes, ['read', 'write']),
			nodes: findRates(data.nodes, previous.data.nodes, ['disk']),
		});
	previous = {data, at};
	while (history[0]?.at < at - HISTORY_MS)
		history.shift();
}

export const volumeRates = (sample, name) => combine(Object.values(sample?.volumes.get(name) ?? {}));

// -1 = this host does not measure it.
export function busyness(name) {
	return history.at(-1)?.volumes.has(name) ? sum(history.slice(-BUSY_SAMPLES), s => volumeRates(s, name).ops) : -1;
}
