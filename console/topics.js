// Subscriptions, retained messages, and the topic metrics.

import {call, find, get, may, path} from './api.js';
import {client_link, find_clients, missing_nodes, state} from './clients.js';
import {button, el, fill, sure, table, text} from './dom.js';
import {bytes, duration, number} from './format.js';
import {dialog, payload_view} from './payload.js';

const rows_max = 50, clients_max = 20, filters_max = 20;

// Whether some topic matches both the search and the subscription.
function overlaps(search, filter) {
  const [a, b] = [search, filter.replace(/^\$share\/[^/]+\//, '')].map((f) => f.split('/'));
  if (a[0].startsWith('$') !== b[0].startsWith('$')) return false;
  for (let i = 0; i < Math.max(a.length, b.length); ++i) {
    if (a[i] === '#' || b[i] === '#') return true;
    if (i === a.length || i === b.length || (a[i] !== b[i] && a[i] !== '+' && b[i] !== '+')) return false;
  }
  return true;
}

const fits_in_url = (id) => id.length <= 1000 && id !== '.' && id !== '..';

// Nodes look up the subscribers of a topic. For a filter, the page reads a few clients at a time.
async function find_subscriptions(search, from) {
  if (search && !/[+#]/.test(search)) return find_clients({topic: search, from}, rows_max);
  const found = await find_clients({from}, clients_max);
  const readable = found.clients.filter((c) => c.subscriptions > 0 && fits_in_url(c.clientId));
  await Promise.all(readable.map(async (c) => {
    const all = (await find(path`/api/v1/clients/${c.clientId}`))?.filters ?? [];
    c.filters = all.filter((f) => !search || f.filter === search || overlaps(search, f.filter));
  }));
  return found;
}

function subscription_rows(c) {
  const all = c.filters ?? [], row = (filter, qos) => [client_link(c.clientId), filter, qos, state(c), text(c.node)];
  return [...all.slice(0, filters_max).map((f) => row(text(f.filter), f.qos)),
    ...(all.length > filters_max ? [row(el('span.hint', `and ${number(all.length - filters_max)} more`), '')] : [])];
}

function draw_subscriptions(place, search, found, show_from) {
  if (!found) return fill(place);
  if (found instanceof Error) return fill(place, el('h2', 'Subscriptions'), el('p.bad', text(found.message)));
  const rows = found.clients.flatMap(subscription_rows);
  fill(place, el('h2', 'Subscriptions', search && [' that match ', text(search)]), missing_nodes(found),
    rows.length ? table('', ['Client', 'Topic filter', 'QoS', 'State', 'Node'], rows)
      : el('p.hint', found.next ? 'No matches among these clients.' : 'No subscription matches.'),
    found.next && el('div.buttons', button('Next clients', () => show_from(found.next))));
}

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

function draw_retained(place, filter, kept, search) {
  const all = kept.messages ?? [], may_delete = may('DELETE /api/v1/retained');
  const remove = (what, question) => async () => {
    if (!await sure(question, 'Delete')) return;
    await delete_retained(what);
    await search();
  };
  const actions = (m) => el('span.links',
    may('GET /api/v1/retained/message') && button('View', () => show_payload(m.topic), 'small', `View ${m.topic}`),
    may_delete && button('Delete', remove(m.topic, `Delete the retained message of ${m.topic} on all nodes?`),
      'small', `Delete the message of ${m.topic}`));
  fill(place, el('h2', 'Retained messages'), all.length
    ? table('', ['Topic', 'QoS', 'Size', 'Expires in', ''], all.map((m) => [text(m.topic), m.qos, bytes(m.bytes),
      m.expiresS === undefined ? 'never' : duration(m.expiresS), actions(m)]))
    : el('p.hint', kept.next ? 'No matches so far.' : 'No retained message matches.'),
  el('div.buttons', kept.next && button('Next page', () => search(kept.next)),
    all.length > 0 && may_delete && filter && button('Delete all matches',
      remove(filter, `Delete all retained messages that match ${filter} on all nodes?`))));
}

function draw_metrics(place, all) {
  if (!all.length) return;
  fill(place, el('h2', 'Topic metrics of this node'), table('', ['Topic filter', 'Messages in', 'Messages out', 'Dropped'],
    all.map((t) => [text(t.filter), number(t.messagesIn), number(t.messagesOut), number(t.dropped)])));
}

export async function topics(page) {
  const topic = el('input', {id: 'topic', type: 'search', autocomplete: 'off', spellcheck: 'false',
    placeholder: 'home/kitchen/lamp or home/#'});
  const [readers, retained, metrics] = [el('section', {'aria-live': 'polite'}), el('section'), el('section')];
  let latest = 0;
  const search = async (filter, from, clients_from) => {
    const mine = ++latest;
    const subscriptions = find_subscriptions(filter, clients_from).catch((e) => { if (e.status !== 503) throw e; return e; });
    const [found, kept] = await Promise.all([subscriptions,
      get('/api/v1/retained', {filter, from, max: rows_max})]).catch((e) => {
      if (e.status !== 400) throw e;
      return [false, null];
    });
    if (page.over || mine !== latest) return;
    draw_subscriptions(readers, filter, found, (next) => search(filter, from, next));
    if (!kept) return fill(retained, el('p.bad', {role: 'alert'}, 'This is not a valid topic or topic filter.'));
    draw_retained(retained, filter, kept, (next) => search(filter, next, clients_from));
  };
  const submit = (event) => { event.preventDefault(); search(topic.value); };
  fill(page.place, el('h1', 'Topics'), el('form.search', {onsubmit: submit, role: 'search'},
    el('label', {for: 'topic'}, 'Topic or filter'), topic, el('button.first', 'Search')), readers, retained, metrics);
  await Promise.all([search(''), get('/api/v1/topics').then((all) => draw_metrics(metrics, all.topics ?? []))]);
}
