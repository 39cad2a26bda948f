// Keeps a page's search in its address, after a ?, so that Back and a reload restore it.

import {el, values} from './dom.js';

let latest = '';  // the address of the last search

export const address = () => {
  const [, where, query] = /^#?\/?([^?]*)\??(.*)$/.exec(location.hash);
  return {where, query: new URLSearchParams(query)};
};

// Fills in the fields. The result is a function that stores their values, and returns them.
export function kept_search(fields) {
  const defaults = values(fields), given = address().query;
  for (const [name, {input}] of Object.entries(fields)) input.value = given.get(name) ?? input.value;
  return () => {
    const now = values(fields), {where, query} = address();
    for (const [name, value] of Object.entries(now)) {
      if (value === defaults[name]) query.delete(name);
      else query.set(name, value);
    }
    latest = `#/${where}${query.toString() && '?'}${query}`;
    history.replaceState(null, '', latest);
    return now;
  };
}

// Leads to a list, which may have several paths, with the search that it had.
export const back_link = (title, ...paths) => el('p.back',
  el('a', {href: paths.some((one) => latest.startsWith(`#/${one}?`)) ? latest : `#/${paths[0]}`}, title));
