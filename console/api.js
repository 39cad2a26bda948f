// Calls the node's API, with the key of this tab.

const name = 'dunlin.key';  // in the storage of this tab
let routes = new Map();  // "GET /api/v1/clients/{id}" -> the right that it needs
let rights = new Set(), features = new Set();

export const caller = {key: '', role: ''};

export class Refusal extends Error {
  constructor(status, {error, hint}) {
    super(error || `the node responded with status ${status}`);
    this.status = status;
    this.hint = hint || '';
  }
}

// For catch(): makes a result of an error that a part of a page can show.
export const or_refusal = (e) => { if (!(e instanceof Refusal) || e.status === 401) throw e; return e; };

// A header consists of bytes, so fetch() refuses other characters than those of Latin-1.
const utf8_bytes = (text) => String.fromCharCode(...new TextEncoder().encode(text));

async function request(method, path, body, more_headers = {}) {
  const headers = {...more_headers};
  if (hasKey()) headers.Authorization = `Bearer ${utf8_bytes(sessionStorage.getItem(name))}`;
  if (body) headers['Content-Type'] = 'application/json';
  const no_answer = () => {
    throw new Refusal(0, {error: 'The node is not responding', hint: method !== 'GET' && 'The request may have taken effect.'});
  };
  const answer = await fetch(path, {method, headers, body: body && JSON.stringify(body)}).catch(no_answer);
  if (!answer.ok) throw new Refusal(answer.status, await answer.json().catch(() => ({})));
  return {said: await answer.json().catch(no_answer), tag: answer.headers.get('ETag')};
}

export const call = async (...parts) => (await request(...parts)).said;

// A path of the API with names of strangers in it: path`/api/v1/clients/${id}`. A browser takes a
// part "." or ".." for another path, so those get a mark that the node removes.
export const path = (texts, ...names) => String.raw({raw: texts},
  ...names.map((one) => (one === '.' || one === '..' ? `${one}%FF` : encodeURIComponent(one))));

function with_query(where, query = {}) {
  const given = Object.entries({ignoreCase: query.contains && true, ...query}).filter(([, value]) => value !== '' && value !== undefined);
  return where + (given.length ? `?${new URLSearchParams(given)}` : '');
}

export const get = (where, query) => call('GET', with_query(where, query));

// The response, or null where the node has no such thing. The browser would log a 404 as an error.
const or_null = {Prefer: 'not-found=null'};
export const call_if_exists = (method, where) => call(method, where, undefined, or_null);
export const find = (where, query) => call_if_exists('GET', with_query(where, query));
export const find_with_tag = (where) => request('GET', where, undefined, or_null);

// The array `items` of all pages. It is partial if a node is silent, or after 10,000 entries.
export async function get_all(where, query, items) {
  const all = [];
  let from = '', is_partial = false;
  do {
    const answer = await get(where, {...query, from, max: 1000});
    all.push(...answer[items]);
    is_partial ||= answer.notHeard?.length > 0;
    from = answer.next;
  } while (from && all.length < 10000);
  return {all, is_partial: is_partial || Boolean(from)};
}

export const needs_login = async () => !hasKey() && (await get('/console/login')).keyRequired;

// Learns what this caller may do. Fails when the node wants another key.
export async function enter() {
  const all = await get('/api/v1');
  routes = new Map(all.routes.map((r) => [`${r.method} ${r.path}`, r.right]));
  rights = new Set(['none', ...(all.caller.rights ?? [])]);
  features = new Set(all.features);
  Object.assign(caller, all.caller);
}

// Whether the node has an optional part, such as 'catalog', 'cluster' or 'history'.
export const has = (feature) => features.has(feature);
export const may = (route) => rights.has(routes.get(route));
export const hasKey = () => sessionStorage.getItem(name) !== null;
export const useKey = (key) => sessionStorage.setItem(name, key);
export const forgetKey = () => sessionStorage.removeItem(name);
