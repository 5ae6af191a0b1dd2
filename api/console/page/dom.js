// Builds elements and updates the document.
//
// All text reaches the document through `textContent` in this file, so none is ever read as markup.

import {printable} from './text.js';

const SVG = 'http://www.w3.org/2000/svg';

export const byId = (id) => document.getElementById(id);

// Returns a text that is not escaped. The caller has removed what would disturb the page.
export function verbatim(content) {
  const text = document.createTextNode('');
  text.textContent = content;
  return text;
}

function nodes(children) {
  return children.flat(Infinity).filter((child) => child || child === 0).map(
      (child) => child instanceof Node ? child : verbatim(printable(String(child))));
}

function build(create, name, children) {
  const [tag, ...classes] = name.split('.');
  const element = create(tag);
  if (classes.length > 0) element.setAttribute('class', classes.join(' '));
  if (children[0]?.constructor === Object) {
    for (const [key, value] of Object.entries(children.shift())) element.setAttribute(key, value);
  }
  element.append(...nodes(children));
  return element;
}

// `name` is a tag with classes, such as "p.quiet". An object of attributes may precede the
// children, which are texts, elements or lists of them. Children that are false, empty or absent
// are left out.
export function html(name, ...children) {
  return build((tag) => document.createElement(tag), name, children);
}

export function svg(name, ...children) {
  return build((tag) => document.createElementNS(SVG, tag), name, children);
}

const identity = (node) => node.nodeName + (node.dataset?.key ?? '');

function patch(old, fresh) {
  if (old.nodeType === Node.TEXT_NODE) {
    if (old.textContent !== fresh.textContent) old.textContent = fresh.textContent;
    return;
  }
  for (const name of old.getAttributeNames()) {
    // The reader decides whether details are open.
    if (!fresh.hasAttribute(name) && name !== 'open') old.removeAttribute(name);
  }
  for (const {name, value} of fresh.attributes) {
    if (old.getAttribute(name) !== value) old.setAttribute(name, value);
  }
  patchChildren(old, [...fresh.childNodes]);
}

function patchChildren(parent, children) {
  const unused = [...parent.childNodes];
  const kept = children.map((child) => {
    const index = unused.findIndex((old) => identity(old) === identity(child));
    if (index < 0) return child;
    const [old] = unused.splice(index, 1);
    patch(old, child);
    return old;
  });
  for (const old of unused) old.remove();
  let next = parent.firstChild;
  for (const child of kept) {
    if (child === next) next = next.nextSibling;
    else parent.insertBefore(child, next);
  }
}

// Gives an element new content. Nodes are kept where their tag and `data-key` stay the same, so
// that focus, selected text and the place of scrolling outlast an update. If the focused node goes,
// the element takes the focus, so the keyboard does not begin again at the top of the page.
export function show(id, ...children) {
  const [element, focused] = [byId(id), document.activeElement];
  patchChildren(element, nodes(children));
  if (focused === document.activeElement) return;
  if (!focused.isConnected) element.tabIndex = -1;
  (focused.isConnected ? focused : element).focus({preventScroll: true});
}

// Fills a list of choices. Each option is a value and its text, or false.
export function select(id, options, chosen) {
  show(id, options.filter(Boolean).map(
      ([value, text]) => html('option', {value, 'data-key': value}, text)));
  if (byId(id).value !== chosen) byId(id).value = chosen;
}

export const quiet = (...children) => html('p.quiet', children);
export const pill = (mood, text) => html(`span.pill.${mood}`, text);

export function command(line) {
  return html('div.command', html('code', line),
              html('button', {type: 'button', 'data-copy': ''}, 'Copy'));
}

export function rangeLink(id, text = `range ${id}`) {
  return html('button.link', {type: 'button', 'data-range': id, 'data-key': id}, text);
}

// A heading that begins with "#" belongs to a column of figures. A row is [key, cell, ...]. If it
// has too few cells, its last one fills the rest. A narrow window shows `data-label` in each cell
// instead of the headings.
export function table(label, headings, rows) {
  const kind = (index) => headings[index].startsWith('#') ? '.figure' : '';
  const cell = (content, index, cells) => {
    if (index === 0) return html('th', {scope: 'row'}, content);
    return index === cells.length - 1 && cells.length < headings.length ?
        html('td', {colspan: headings.length - index}, content) :
        html(`td${kind(index)}`, {'data-label': headings[index].replace('#', '')}, content);
  };
  return html('div.scroll', {role: 'group', 'aria-label': label, tabindex: 0}, html('table',
      html('thead', html('tr', headings.map(
          (text, index) => html(`th${kind(index)}`, {scope: 'col'}, text.replace('#', ''))))),
      html('tbody', rows.map(
          ([key, ...cells]) => html('tr', {'data-key': key}, cells.map(cell))))));
}
