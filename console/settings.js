// The listeners of all nodes, and the active configuration of this node.

import {get} from './api.js';
import {expiry} from './certificates.js';
import {el, fill, no_response, table, text} from './dom.js';
import {count, number} from './format.js';
import {local_list} from './list.js';
import {kept_search} from './search.js';

export async function listeners(page) {
  const missing = el('section'), words = (l) => `${l.name} ${l.node}`;
  const list = local_list({label: 'Listener or node contains', words, empty: 'None.',
    columns: ['Listener', 'Node', 'Transport', 'Address', 'Connections', 'Certificate expires'],
    row: (l) => [text(l.name), text(l.node), l.transport, text(l.address), number(l.connections), expiry(l.certificateExpiresMs)]});
  fill(page.place, el('h1', 'Listeners'), missing, list.place);
  await page.keep_fresh(async () => {
    const all = await get('/api/v1/listeners', {cluster: true});
    fill(missing, no_response('Listeners', all.notHeard));
    list.show(all.listeners.toSorted((a, b) => words(a).localeCompare(words(b))));
  });
}

export async function configuration(page) {
  const [list, file] = [el('section'), el('p.hint')];
  let settings = [];
  const draw = () => {
    const part = search.value.trim().toLowerCase();
    const shown = settings.filter((s) => (defaults.checked || part || s.origin !== 'default')
      && `${s.key} ${s.value}`.toLowerCase().includes(part));
    fill(list, el('p.hint', {role: 'status'}, `${number(shown.length)} of ${count(settings.length, 'key')}`),
      shown.length > 0 && table('', ['Key', 'Value', 'Source'],
        shown.map((s) => [el('code', text(s.key)), el('code', text(s.value)), text(s.origin)])));
  };
  const search = el('input', {id: 'key', type: 'search', autocomplete: 'off', spellcheck: 'false',
    oninput: () => { searched(); draw(); }});
  const searched = kept_search({contains: {input: search}});
  const defaults = el('input', {id: 'defaults', type: 'checkbox', onchange: draw});
  fill(page.place, el('h1', 'Active configuration of this node'), file, el('div.search', {role: 'search'},
    el('label', {for: 'key'}, 'Search all keys and values'), search,
    el('span', defaults, el('label', {for: 'defaults'}, ' Show defaults'))), list);
  await page.keep_fresh(async () => {
    const active = await get('/api/v1/config');
    settings = active.settings ?? [];
    fill(file, active.file ? ['File: ', text(active.file), '. '] : 'The node has no configuration file. ', 'Secrets are hidden.');
    draw();
  });
}
