// Subscriptions, retained messages, and the topic metrics.

import {call, find, get, get_all, may} from './api.js';
import {state} from './clients.js';
import {button, el, failure, fill, say, sure, table, text} from './dom.js';
import {bytes, count, duration, number} from './format.js';
import {client_link} from './links.js';
import {paged_list} from './list.js';
import {dialog, payload_view} from './payload.js';
import {kept_search} from './search.js';
import {share_list} from './shares.js';

const filters_max = 20;

function subscription_rows(c) {
  const all = c.filters ?? [], row = (filter, qos) => [client_link(c.clientId), filter, qos, state(c), text(c.node)];
  return [...all.slice(0, filters_max).map((f) => row(text(f.filter), f.qos)),
    ...(all.length > filters_max ? [row(el('span.hint', `and ${number(all.length - filters_max)} more`), '')] : [])];
}

// For a topic without wildcards, the database has an index.
const subscription_list = (page) => paged_list(page, {
  load: ({filter, ...at}) => get('/api/v1/clients', {...at, [/^[^+#]+$/.test(filter) ? 'topic' : 'filter']: filter || '#'}),
  note: (_, {filter}) => el('h2', 'Subscriptions', filter && [' that match ', text(filter)]),
  items: 'clients', columns: ['Client', 'Topic filter', 'QoS', 'State', 'Node'], rows: subscription_rows, empty: 'No subscription matches.'});

async function delete_retained(filter) {
  let from = '';
  do {
    from = (await call('DELETE', `/api/v1/retained?${new URLSearchParams({filter, from, max: 1000})}`)).next;
  } while (from);
}

async function show_payload(topic) {
  const content = await find('/api/v1/retained/message', {topic}).then(
    (m) => (m ? payload_view(m) : el('p.hint', 'The message was deleted or has expired.')), (e) => el('p.bad', text(e.message)));
  dialog('Retained message', el('h2', text(topic)), content);
}

async function retained_losses(filter) {
  const {all, is_partial} = await get_all('/api/v1/retained', {filter}, 'messages');
  return [`${is_partial ? 'more than ' : ''}${count(all.length, 'retained message')}`];
}

function retained_list(page, said) {
  const may_delete = may('DELETE /api/v1/retained');
  const remove = (what, question, losses) => async () => {
    if (!await sure(question, 'Delete', {losses})) return;
    await delete_retained(what).then(() => fill(said), (e) => say(said, 'The deletion is incomplete: ', failure(e)));
    await list.reload();
  };
  const actions = (m) => el('span.links',
    may('GET /api/v1/retained/message') && button('View', () => show_payload(m.topic), 'small', `View ${m.topic}`),
    may_delete && button('Delete', remove(m.topic, `Delete the retained message of ${m.topic} on all nodes?`),
      'small', `Delete the message of ${m.topic}`));
  const list = paged_list(page, {load: (query) => get('/api/v1/retained', query), items: 'messages',
    note: (_, {filter}, found) => el('div.title', el('h2', 'Retained messages'),
      may_delete && filter && found.length > 0 && button('Delete all matches',
      remove(filter, `Delete all retained messages that match ${filter} on all nodes?`, () => retained_losses(filter)), 'small')),
    columns: ['Topic', 'QoS', 'Size', 'Expires in', ''], empty: 'No retained message matches.',
    row: (m) => [text(m.topic), m.qos, bytes(m.bytes), m.expiresS === undefined ? 'never' : duration(m.expiresS), actions(m)]});
  return list;
}

function draw_metrics(place, all) {
  if (!all.length) return;
  fill(place, el('h2', 'Topic metrics of this node'), table('', ['Topic filter', 'Messages in', 'Messages out', 'Dropped'],
    all.map((t) => [text(t.filter), number(t.messagesIn), number(t.messagesOut), number(t.dropped)])));
}

export async function topics(page) {
  const topic = el('input', {id: 'topic', type: 'search', autocomplete: 'off', spellcheck: 'false',
    placeholder: 'home/kitchen/lamp or home/#'});
  const said = el('p', {role: 'status'}), metrics = el('section'), searched = kept_search({filter: {input: topic}});
  const lists = [subscription_list(page), share_list(page, {note: () => el('h2', 'Shared subscriptions'),
    empty: 'No shared subscription matches.'}), retained_list(page, said)];
  const search = () => Promise.all(lists.map((list) => list.search(searched())));
  const submit = (event) => { event.preventDefault(); search(); };
  fill(page.place, el('div.title', el('h1', 'Topics'), el('a', {href: '#/shares'}, 'Shared subscriptions')),
    el('form.search', {onsubmit: submit, role: 'search'},
    el('label', {for: 'topic'}, 'Topic or filter'), topic, el('button.first', 'Search')), lists.map((list) => list.place), said, metrics);
  await Promise.all([search(), get('/api/v1/topics').then((all) => draw_metrics(metrics, all.topics ?? []))]);
}
