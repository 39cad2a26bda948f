// One topic: who gets its messages, and what is retained there.

import {call, get, may} from './api.js';
import {client_rows, find_clients} from './clients.js';
import {button, el, fill, sure, table, text} from './dom.js';
import {bytes, count, duration, number} from './format.js';

function draw_retained(place, filter, kept, refresh) {
  const all = kept.messages ?? [];
  const remove = async () => {
    if (!await sure(`Delete the retained messages of ${filter}, at every node?`, 'Delete')) return;
    let from = '';
    do {
      from = (await call('DELETE', `/api/v1/retained?${new URLSearchParams({filter, from, max: 1000})}`)).next;
    } while (from);
    refresh();
  };
  fill(place, el('h2', 'Retained messages'), all.length ? [
    table('', ['Topic', 'QoS', 'Size', 'Expires in'], all.map((m) => [text(m.topic), m.qos,
      bytes(m.bytes), m.expiresS === undefined ? 'never' : duration(m.expiresS)])),
    kept.next && el('p.hint', `The first ${count(all.length, 'message')}.`),
    may('DELETE /api/v1/retained') && filter && button('Delete them', remove)]
    : el('p.hint', 'None.'));
}

function draw_counters(place, all) {
  if (!all.length) return;
  fill(place, el('h2', 'Counted topics'), table('', ['Filter', 'Messages in', 'Messages out', 'Dropped'],
    all.map((t) => [text(t.filter), number(t.messagesIn), number(t.messagesOut), number(t.dropped)])));
}

export async function topics(page) {
  const topic = el('input', {id: 'topic', type: 'search', autocomplete: 'off', spellcheck: 'false',
    placeholder: 'home/kitchen/lamp'});
  const [readers, retained, counters] = [el('section', {'aria-live': 'polite'}), el('section'), el('section')];
  const search = async () => {
    const filter = topic.value;
    const one = filter && !/[+#]/.test(filter);  // nodes know the receivers of a topic, not of a filter
    const [found, kept] = await Promise.all([one && find_clients({topic: filter}),
      get('/api/v1/retained', {filter, max: 50})]);
    if (page.over || filter !== topic.value) return;
    fill(readers, found && [el('h2', 'Who gets ', text(filter)), client_rows(found)]);
    draw_retained(retained, filter, kept, search);
  };
  const submit = (event) => { event.preventDefault(); search(); };
  fill(page.place, el('h1', 'Topics'), el('form.search', {onsubmit: submit, role: 'search'},
    el('label', {for: 'topic'}, 'Topic'), topic, el('button.first', 'Search')), readers, retained, counters);
  draw_counters(counters, (await get('/api/v1/topics')).topics ?? []);
  await search();
}
