// SPDX-License-Identifier: BSD-2-Clause
// Polls while the page is visible, and draws it.
import {activity} from './chart.js';
import {clients} from './clients.js';
import {el, show, showFewer, showMore} from './dom.js';
import {events} from './events.js';
import {duration} from './format.js';
import {notes, problems, repairs, summary} from './health.js';
import {mirrors} from './mirrors.js';
import {hasPaused, record} from './rates.js';
import {etcd, listHosts, listNodes, servers} from './servers.js';
import {documents, getHistory, isStale, poll, server} from './source.js';
import {listVolumes, volumeTable} from './volumes.js';

const POLL_MS = 1000, FIRST_POLL_MS = 300;

const filter = document.getElementById('filter'), order = document.getElementById('order');
let cluster = null, known = null, selected = null, drawError = null;

function describeCluster() {
	const status = documents.status.data;

	// The hosts of a cluster are still known while its metadata is unavailable.
	if (status.cluster)
		known = status;

	const nodes = listNodes(status, documents.load.data, known);
	const [list, df] = status.cluster ? [documents.volumes.data, documents.df.data] : [];

	return {status, df, nodes, hosts: listHosts(status, nodes, known), events: documents.events.data?.events,
		volumes: listVolumes(status, list, nodes)};
}

const ageOf = d => duration(Math.max(0, Date.now() - d.at) / 1000);

// One line for each reason why the page is out of date.
function explainStaleness() {
	const {status, load} = documents;
	const used = cluster?.status.cluster ? Object.values(documents) : [status, load];

	if (drawError)
		return [`This page cannot show the newest data (${drawError}). Reload it, or use "xbd status".`];
	if (server.isLost)
		return isStale(status) ? ['"xbd metrics" does not respond. Check "systemctl status xbd-metrics" on its host, ' +
			'and your connection to it.'] : [];
	return used.filter(d => d.data ? isStale(d) : d.error).map(d =>
		d.error ? `${d.title} has failed: ${d.error}` : `${d.title} has had no result for ${ageOf(d)}.`);
}

// Runs on its own timer, as a request may hang.
function drawAge() {
	const {status, load} = documents, reasons = explainStaleness(), isOld = isStale(status) || !!drawError;

	show('host', server.host && `as seen from ${server.host}`);
	show('age', cluster ? `Updated ${ageOf(status)} ago` : 'Loading…');
	show('stale', reasons.length > 0 && el('div',
		el('b', !cluster ? 'No data' : isStale(status) ? `Stale: this data is ${ageOf(status)} old` : 'Some data is stale'),
		reasons.map(reason => el('p', reason))));
	if (!cluster)
		return;
	document.title = `${isOld ? 'stale' : cluster.status.health} · xbd on ${server.host}`;
	document.body.classList.toggle('stale', isOld);
	document.body.classList.toggle('stale-load', !!load.data && isStale(load));
	show('summary', summary(cluster, server.meanings, isOld));
}

function draw() {
	drawAge();
	if (!cluster)
		return;
	document.querySelector('main').hidden = false;
	for (const [id, section] of Object.entries({problems, repairs, servers, etcd, mirrors, clients, events, notes}))
		show(id, section(cluster));
	show('activity', activity(documents.load.data, selected));
	show('volumes', volumeTable(cluster, {filter: filter.value, order: order.value, selected}));
}

async function refresh() {
	try {
		if (document.hidden || !await poll())
			return;
		if (hasPaused(documents.load))
			for (const sample of await getHistory())
				record({...sample, everyMs: documents.load.everyMs});
		record(documents.load);
		cluster = documents.status.data && describeCluster();
		drawError = null;
		draw();
	} catch (error) { // as after an upgrade of the server
		drawError = error;
		throw error;
	} finally {
		setTimeout(refresh, cluster || performance.now() > 3000 ? POLL_MS : FIRST_POLL_MS);
	}
}

document.addEventListener('click', event => {
	const {more, fewer, select} = event.target.dataset;

	if (more)
		showMore(more);
	else if (fewer)
		showFewer(fewer);
	else if (select !== undefined)
		selected = select && select !== selected ? select : null;
	else
		return;
	draw();
	if (select && selected)
		document.getElementById('activity').scrollIntoView({block: 'nearest'});
});
filter.addEventListener('input', draw);
order.addEventListener('change', draw);
setInterval(drawAge, POLL_MS);
drawAge();
refresh();
