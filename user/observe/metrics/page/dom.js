// SPDX-License-Identifier: BSD-2-Clause
// Builds and updates elements. Strings always become text nodes, never markup.

const SVG_TAGS = ['svg', 'path'];

const present = children => children.flat(Infinity).filter(child => child || child === 0);

// el('p.muted', {title: 'optional attributes'}, ...children); false, null and '' are left out.
export function el(selector, ...children) {
	const [tag, ...classes] = selector.split('.');
	const e = SVG_TAGS.includes(tag) ? document.createElementNS('http://www.w3.org/2000/svg', tag)
		: document.createElement(tag);

	if (classes.length)
		e.setAttribute('class', classes.join(' '));
	if (children[0]?.constructor === Object)
		for (const [name, value] of Object.entries(children.shift()))
			e.setAttribute(name, value);
	e.append(...present(children));
	return e;
}

function patch(old, fresh) {
	if (old.nodeName !== fresh.nodeName) {
		old.replaceWith(fresh);
	} else if (old.nodeType === Node.TEXT_NODE) {
		if (old.data !== fresh.data)
			old.data = fresh.data;
	} else if (!old.isEqualNode(fresh)) {
		for (const name of old.getAttributeNames())
			if (!fresh.hasAttribute(name))
				old.removeAttribute(name);
		for (const {name, value} of fresh.attributes)
			old.setAttribute(name, value);
		patchChildren(old, [...fresh.childNodes]);
	}
}

function patchChildren(parent, children) {
	const old = [...parent.childNodes];

	children.forEach((child, i) => old[i] ? patch(old[i], child) : parent.append(child));
	old.slice(children.length).forEach(child => child.remove());
}

// Changes only what differs, so that focus and selected text survive.
export function show(id, ...children) {
	patchChildren(document.getElementById(id), [...el('div', null, children).childNodes]);
}

export const heading = (title, ...remark) =>
	el('div.heading', el('h2', title), el('span.muted', null, remark));

// tone: 'good', 'warn', 'risk', 'bad' or 'idle'. The text repeats what the color means.
export const badge = (tone, text) => el(`span.badge.${tone}`, text);

// fraction: undefined = not known.
export const bar = (tone, fraction, label) =>
	el(`progress.${tone}`, {'aria-label': label, ...fraction >= 0 && {value: Math.min(fraction, 1)}});

const LIMIT_STEP = 100;
const extra = new Map();

export const showMore = list => extra.set(list, (extra.get(list) ?? 0) + LIMIT_STEP);
export const showFewer = list => extra.delete(list);

// The first items of a list, and a line with buttons that change their number.
export function limit(list, items, count) {
	const shown = items.slice(0, count + (extra.get(list) ?? 0));

	return [shown, items.length > count && el('p.more',
		el('span.muted', `${shown.length.toLocaleString('en')} of ${items.length.toLocaleString('en')}`),
		shown.length < items.length && el('button', {'data-more': list}, 'Show more'),
		shown.length > count && el('button', {'data-fewer': list}, 'Show fewer'))];
}
