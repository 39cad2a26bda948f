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

export async function call(method, path, body, more_headers = {}) {
  const headers = {...more_headers};
  if (hasKey()) headers.Authorization = `Bearer ${sessionStorage.getItem(name)}`;
  if (body) headers['Content-Type'] = 'application/json';
  const answer = await fetch(path, {method, headers, body: body && JSON.stringify(body)})
    .catch(() => { throw new Refusal(0, {error: 'The node is not responding'}); });
  const said = await answer.json().catch(() => ({}));
  if (!answer.ok) throw new Refusal(answer.status, said);
  return said;
}

// A path of the API with names of strangers in it: path`/api/v1/clients/${id}`. A browser takes a
// part "." or ".." for another path.
export function path(texts, ...names) {
  if (names.some((name) => name === '.' || name === '..'))
    throw new Refusal(0, {error: 'A browser cannot request this name',
      hint: 'use the dunlin command'});
  return String.raw({raw: texts}, ...names.map(encodeURIComponent));
}

function with_query(where, query = {}) {
  const given = Object.entries(query).filter(([, value]) => value !== '' && value !== undefined);
  return where + (given.length ? `?${new URLSearchParams(given)}` : '');
}

export const get = (where, query) => call('GET', with_query(where, query));

// The response, or null where the node has no such thing. The browser would log a 404 as an error.
export const call_if_exists = (method, where) => call(method, where, undefined, {Prefer: 'not-found=null'});
export const find = (where, query) => call_if_exists('GET', with_query(where, query));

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
