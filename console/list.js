// Tables with a search and pages.

import {or_refusal} from './api.js';
import {button, el, failure, field, fill, no_response, table} from './dom.js';
import {number, time} from './format.js';
import {kept_search} from './search.js';

const rows_max = 50, refresh_requests_max = 5;

export const search_field = (label, more = {}) => field(label, {type: 'search', ...more});
// The node finds these values through an index.
export const exact_field = (label) => search_field(label, {placeholder: 'case-sensitive'});

// A list that the node searches. `load(query)` returns a response with `next`, whose array is
// called `items`. A node limits the work of one request, so the list asks until its page is full.
export function paged_list(page, {fields = {}, load, items, columns, row, rows = (one, i) => [row(one, i)], empty, note}) {
  const results = el('div', {'aria-live': 'polite'}, el('p.hint', 'Loading…')), age = el('p.hint', {hidden: true});
  const searched = Object.keys(fields).length > 0 && kept_search(fields);
  let query = searched ? searched() : {}, is_loading = false, starts = [''], latest = 0;  // `starts` has `from` of this page and those before it
  const go_to = (wanted) => { starts = wanted; return reload(); };
  const draw = (found, answer, silent, searching, at = starts) => fill(results, note?.(answer, query, found),
    no_response('Entries', [...silent]), found.length > 0 && table('', columns, found.flatMap(rows)),
    searching ? el('p.hint', 'Searching…') : [!found.length && el('p.hint', at.length > 1 ? 'No more entries.' : empty),
      (at.length > 1 || Boolean(answer.next)) && el('div.buttons', el('span.hint', `Page ${at.length}`),
        at.length > 1 && button('Previous page', () => go_to(at.slice(0, -1))),
        answer.next && button('Next page', () => go_to([...at, answer.next])))]);

  async function reload({is_refresh} = {}) {
    const mine = ++latest, found = [], silent = new Set();
    is_loading = true;
    for (let from = starts.at(-1), requests = 1; is_loading; ++requests) {
      const answer = await load({...query, from, max: rows_max - found.length}).catch(or_refusal);
      if (page.over || mine !== latest) return;
      is_loading = false;
      if (answer instanceof Error) {
        age.hidden = true;
        return fill(results, found.length > 0 && table('', columns, found.flatMap(rows)), el('p', failure(answer)));
      }
      found.push(...answer[items] ?? []);
      answer.notHeard?.forEach((node) => silent.add(node));
      from = answer.next;
      is_loading = Boolean(from) && found.length < rows_max;
      if (!is_loading || !is_refresh) draw(found, answer, silent, is_loading);
      age.hidden = requests <= refresh_requests_max;
      fill(age, `Searched at ${time(Date.now())}. A long search is not repeated by itself.`);
    }
  }

  const refresh = () => !is_loading && age.hidden && reload({is_refresh: true});
  const search = (wanted = searched()) => { query = wanted; return go_to(['']); };
  const form = searched && el('form.fields', {role: 'search',
    onsubmit: (event) => { event.preventDefault(); search(); },
    onchange: (event) => { if (event.target.matches('select')) search(); },
  }, Object.values(fields).map((f) => f.parts), el('button', 'Search'));
  return {place: el('div', form, results, age), search, reload, refresh};
}

// A list that the page has in full, and gives to `show`. The search appears when the list is long.
export function local_list({label, columns, row, words, empty}) {
  const results = el('div'), part = search_field(label, {oninput: () => { searched(); go_to(0); }});
  const searched = kept_search({[label.split(/\W/)[0].toLowerCase()]: part});
  const form = el('div.fields', {hidden: true}, part.parts);
  let all = [], first = 0;
  function go_to(wanted) {
    const typed = part.input.value.trim().toLowerCase();
    const found = all.filter((one) => words(one).toLowerCase().includes(typed));
    first = wanted < found.length ? wanted : 0;
    const shown = found.slice(first, first + rows_max);
    form.hidden = all.length <= 10 && !part.input.value;
    fill(results, shown.length ? table('', columns, shown.map(row)) : el('p.hint', all.length ? 'No matches.' : empty),
      found.length > rows_max && el('div.buttons',
        el('span.hint', `${number(first + 1)}–${number(first + shown.length)} of ${number(found.length)}`),
        first > 0 && button('Previous page', () => go_to(first - rows_max)),
        first + rows_max < found.length && button('Next page', () => go_to(first + rows_max))));
  }
  return {place: el('div', form, results), show(now = []) { all = now; go_to(first); }};
}
