// Keeps the reader's place in the address, and the secret out of it.
//
// A place is a page with its choices, as in "#data?collection=orders&name=a/1". Browsers send that
// part of an address to no server. The secret lives in the state of the tab's history, which
// outlasts a reload and is not copied with the address.

const PAGES = ['cluster', 'ranges', 'calls', 'data'];
// `rasputin console` prints an address on the loopback whose path is its secret.
const RELAY_ADDRESS = /^(?:127\.0\.0\.1|localhost)\/([\da-f]{32})\/$/;

// `lists` has the pages that the reader has seen; see paging.js.
const kept = {secret: '', relayed: false, lists: {}, ...history.state};
const listeners = [];
let place = {page: PAGES[0]};

export const here = () => place;
export const secret = () => kept.secret;
export const isRelayed = () => kept.relayed;
export const seenList = (name) => kept.lists[name];
export const onMove = (listener) => listeners.push(listener);

// Choices that are undefined are left out.
export function addressOf({page, ...choices}) {
  const given = Object.entries(choices).filter(([, value]) => value !== undefined);
  const query = String(new URLSearchParams(given)).replaceAll('%2F', '/');
  return `#${page}${query && '?'}${query}`;
}

function placeOf(address) {
  const [, page, query] = /^#?([^?]*)\??(.*)$/s.exec(address);
  if (!PAGES.includes(page)) return {page: PAGES[0]};
  return {...Object.fromEntries(new URLSearchParams(query)), page};
}

// An address that only brings a secret leaves the reader where he was.
export function readAddress() {
  const inPath = RELAY_ADDRESS.exec(location.hostname + location.pathname)?.[1];
  const inFragment = /^#secret=(\w+)/.exec(location.hash)?.[1];
  kept.secret = inFragment ?? inPath ?? kept.secret;
  kept.relayed ||= inPath !== undefined;
  if (!inFragment) place = placeOf(location.hash);
  history.replaceState(kept, '', (inPath ? '/' : '') + addressOf(place));
  for (const listener of listeners) listener();
}

// Makes one step, which the browser's Back undoes.
export function go(address) {
  if (address !== addressOf(place)) history.pushState(kept, '', address);
  readAddress();
}

export const choose = (choices) => go(addressOf({...place, ...choices}));

// Writes a default into the address, without making a step.
export function settle(choices) {
  place = {...place, ...choices};
  history.replaceState(kept, '', addressOf(place));
}

export function keepList(name, list) {
  kept.lists[name] = list;
  history.replaceState(kept, '');
}

addEventListener('popstate', readAddress);
