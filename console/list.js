// Tables with a search and pages.

import {Refusal} from './api.js';
import {button, el, failure, field, fill, no_response, table, values} from './dom.js';
import {number} from './format.js';

const rows_max = 50;

export const search_field = (label, more = {}) => field(label, {type: 'search', ...more});

// A list that the node searches. `load(query)` returns a response with `next`, whose array is
// called `items`. A node limits the work of one request, so the list asks until its page is full.
export function paged_list(page, {fields = {}, load, items, columns, row, rows = (one) => [row(one)], empty, note}) {
  const results = el('div', {'aria-live': 'polite'});
  let query = {}, starts = [''], latest = 0;  // `starts` has `from` of this page and those before it
  const go_to = (wanted) => { starts = wanted; return reload(); };
  const draw = (found, answer, silent, searching, at = starts) => fill(results, note?.(answer, query, found),
    no_response('Entries', [...silent]), found.length > 0 && table('', columns, found.flatMap(rows)),
    searching ? el('p.hint', 'Searching…') : [!found.length && el('p.hint', at.length > 1 ? 'No more entries.' : empty),
      (at.length > 1 || Boolean(answer.next)) && el('div.buttons', el('span.hint', `Page ${at.length}`),
        at.length > 1 && button('Previous page', () => go_to(at.slice(0, -1))),
        answer.next && button('Next page', () => go_to([...at, answer.next])))]);

  async function reload() {
    const mine = ++latest, found = [], silent = new Set();
    for (let from = starts.at(-1), searching = true; searching;) {
      const answer = await load({...query, from, max: rows_max - found.length})
        .catch((e) => { if (!(e instanceof Refusal) || e.status === 401) throw e; return e; });
      if (page.over || mine !== latest) return;
      if (answer instanceof Error) {
        return fill(results, found.length > 0 && table('', columns, found.flatMap(rows)), el('p', failure(answer)));
      }
      found.push(...answer[items] ?? []);
      answer.notHeard?.forEach((node) => silent.add(node));
      from = answer.next;
      searching = Boolean(from) && found.length < rows_max;
      draw(found, answer, silent, searching);
    }
  }

  const search = (wanted = values(fields)) => { query = wanted; return go_to(['']); };
  const form = Object.keys(fields).length > 0 && el('form.fields', {role: 'search',
    onsubmit: (event) => { event.preventDefault(); search(); },
    onchange: (event) => { if (event.target.matches('select')) search(); },
  }, Object.values(fields).map((f) => f.parts), el('button', 'Search'));
  return {place: el('div', form, results), search, reload};
}

// A list that the page has in full, and gives to `show`. The search appears when the list is long.
export function local_list({label, columns, row, words, empty}) {
  const results = el('div'), part = search_field(label, {oninput: () => go_to(0)});
  const form = el('div.fields', {hidden: true}, part.parts);
  let all = [], first = 0;
  function go_to(wanted) {
    const found = all.filter((one) => words(one).includes(part.input.value));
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
