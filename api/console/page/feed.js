// Asks the node for one JSON path again and again, and remembers the last answer.
//
// A feed has at most one request under way, and begins none while the tab is hidden.

import {secret} from './place.js';
import {sentence} from './text.js';

const PATIENCE_MS = 15000;
// An answer is stale when the next one is so much overdue.
const OVERDUE_MS = 8000;
const RETRY_MS = 2000;

// With this pause, a feed asks only until it has an answer or a refusal.
export const ONCE = Infinity;

export class Feed {
  data = null;
  // A sentence if the last request failed.
  error = '';
  // This is the HTTP status of that failure, or 0.
  status = 0;
  // The last request got no answer at all.
  silent = false;
  keysHidden = false;
  // The node has left a part of the answer out, because it was too long.
  shortened = false;
  receivedMs = 0;
  pages = 1;

  #path = '';
  #pauseMs = 0;
  #timer = 0;
  #request = null;
  #onChange;
  #read;

  constructor(onChange, reader = read) {
    this.#onChange = onChange;
    this.#read = reader;
    document.addEventListener('visibilitychange', () => this.#ask());
  }

  get stale() {
    const dueMs = this.receivedMs + this.#pauseMs * this.pages;
    return this.data !== null && (this.error !== '' || Date.now() > dueMs + OVERDUE_MS);
  }

  get triesAgain() {
    return this.error !== '' && (this.#pauseMs !== ONCE || this.status < 400 || this.status >= 500);
  }

  // Forgets the answer to the former path, if that was another. An empty path stops the feed.
  follow(path, pauseMs) {
    if (path === this.#path) return;
    this.#request?.abort();
    this.#request = null;
    this.#path = path;
    this.#pauseMs = pauseMs;
    Object.assign(this, {data: null, error: '', status: 0, silent: false});
    this.#ask();
  }

  async #ask() {
    clearTimeout(this.#timer);
    if (this.#request !== null || this.#path === '' || document.hidden) return;
    if (this.#pauseMs === ONCE && this.data !== null) return;
    const request = new AbortController();
    this.#request = request;
    const deadline = setTimeout(() => request.abort(), PATIENCE_MS);
    const outcome = await this.#read(this.#path, request.signal);
    clearTimeout(deadline);
    if (this.#request !== request) return;
    this.#request = null;
    Object.assign(this, {error: '', status: 0, silent: false}, outcome);
    if (this.#pauseMs !== ONCE) {
      this.#timer = setTimeout(() => this.#ask(), this.#pauseMs * this.pages);
    } else if (this.triesAgain) {
      this.#timer = setTimeout(() => this.#ask(), RETRY_MS);
    }
    this.#onChange();
  }
}

// Without its secret, `rasputin console` finds no path at all, which says nothing about a range.
export const isGone = (feed, {overview}) => feed.status === 404 && overview.status !== 404;

// Joins all pages. It stops at one that brings no later collection.
export async function readCollections(path, signal) {
  const all = {...await read(path, signal), pages: 1};
  while (all.data?.more) {
    const lastId = all.data.collections.at(-1).id;
    const page = await read(`${path}?after_id=${lastId}`, signal);
    if (!page.data) return {...all, ...page};
    if (page.data.collections[0]?.id - lastId <= 0) break;
    page.data.collections.unshift(...all.data.collections);
    all.data = page.data;
    all.shortened ||= page.shortened;
    all.pages += 1;
  }
  return all;
}

export async function read(path, signal) {
  let response;
  try {
    const headers = {'Rasputin-Console': secret()};
    response = await fetch(`console/${path}`, {signal, cache: 'no-store', headers});
    const body = await response.json();
    if (response.ok) {
      const keysHidden = response.headers.has('Rasputin-Keys');
      const shortened = response.headers.has('Rasputin-Shortened');
      return {data: body, keysHidden, shortened, receivedMs: Date.now()};
    }
    if (body.error) return {error: sentence(body.error), status: response.status};
  } catch {
    if (!response) return {error: 'The node does not answer.', silent: true};
  }
  return {error: `The answer cannot be read (HTTP status ${response.status}).`};
}
