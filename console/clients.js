// The clients, page by page, and one client: why did it miss messages?

import {call, find, get, may, path} from './api.js';
import {button, el, facts, fill, sure, table, text} from './dom.js';
import {bytes, count, duration, number, time} from './format.js';
import {watch} from './trace.js';

const rows_max = 50, asks_max = 5;

export const client_link = (id) => el('a', {href: `#/clients/${encodeURIComponent(id)}`}, text(id));

export const state = (c) => el(c.connected ? 'span.state.good' : 'span.state',
  c.connected ? 'connected' : 'away');

// A node searches for a second at most, so a page of its answer may be empty and not the last.
export async function find_clients(query) {
  const found = {clients: [], notHeard: new Set(), next: ''};
  for (let asked = 0; asked < asks_max && found.clients.length < rows_max; ++asked) {
    const answer = await get('/api/v1/clients',
      {...query, from: found.next || query.from, max: rows_max - found.clients.length});
    found.clients.push(...answer.clients ?? []);
    (answer.notHeard ?? []).forEach((node) => found.notHeard.add(node));
    found.next = answer.next;
    if (!found.next) break;
  }
  return found;
}

export function client_rows(found) {
  return [
    found.notHeard.size > 0 && el('p.bad', 'Clients may be missing: no answer came from ',
      text([...found.notHeard].join(', ')), '.'),
    found.clients.length ? table('', ['Client', 'State', 'Waiting', 'User', 'Address', 'Node'],
      found.clients.map((c) => [client_link(c.clientId), state(c),
        number(c.queuedMessages), text(c.userName), text(c.address), text(c.node)]))
      : el('p.hint', found.next ? 'None yet.' : 'No client is like that.'),
  ];
}

export async function clients(page) {
  const begins = el('input', {id: 'prefix', type: 'search', autocomplete: 'off', spellcheck: 'false'});
  const connected = el('select', {id: 'connected'}, el('option', {value: ''}, 'all'),
    el('option', {value: 'true'}, 'connected'), el('option', {value: 'false'}, 'away'));
  const results = el('section', {'aria-live': 'polite'});
  let latest = 0;
  const search = async (from) => {
    const mine = ++latest;
    const found = await find_clients({prefix: begins.value, connected: connected.value, from});
    if (mine !== latest) return;
    fill(results, client_rows(found),
      found.next && button(found.clients.length ? 'Next page' : 'Search on', () => search(found.next)));
  };
  const submit = (event) => { event.preventDefault(); search(); };
  fill(page.place, el('h1', 'Clients'), el('form.search', {onsubmit: submit, role: 'search'},
    el('label', {for: 'prefix'}, 'Client ID begins with'), begins,
    el('span', el('label', {for: 'connected'}, 'State '), connected), el('button.first', 'Search')), results);
  connected.addEventListener('change', () => search());
  await search();
}

const happened = {
  connected: 'Connected', disconnected: 'Connection ended', refused: 'Refused',
  messages_dropped: 'Messages dropped', session_ended: 'Session ended',
};

const why = (reason) => (reason === 'success' ? '' : (reason ?? '').replaceAll('_', ' '));

function draw_events(place, said) {
  if (!said) return;
  const events = (said.events ?? []).toReversed();
  fill(place, el('h2', 'What happened'), events.length
    ? table('', ['Time', 'What', 'Details', 'Node'], events.map((e) => [time(e.atMs),
      el(/drop|refused/.test(e.what) ? 'span.bad' : 'span', e.what === 'messages_dropped'
        ? `${count(e.count, 'message')} dropped` : happened[e.what] ?? e.what),
      text([why(e.reason), e.detail].filter(Boolean).join(': ')), text(e.node)]))
    : el('p.hint', 'Nothing since the nodes began.'));
}

function verdict(c) {
  if (c.dropped > 0) return el('p.verdict.bad', `${count(c.dropped, 'message')} dropped. The list below says why.`);
  if (!c.connected && c.queuedMessages > 0)
    return el('p.verdict', `Away. ${count(c.queuedMessages, 'message waits', 'messages wait')} for it.`);
  if (!c.connected) return el('p.verdict', 'Away. Nothing waits for it.');
  if (c.slow) return el('p.verdict.bad', 'It takes its messages too slowly.');
  return el('p.verdict.good', 'Connected, and it has all of its messages.');
}

function draw_client(place, c) {
  fill(place, el('h2', 'Its session'), facts([
    ['User', c.userName && text(c.userName)],
    ['Address', c.address && text(c.address)],
    ['Listener', c.listener && text(c.listener)],
    ['Node', c.node && text(c.node)],
    ['MQTT', c.version],
    ['Keep-alive', c.connected ? duration(c.keepAliveS) : ''],
    ['Session ends', c.sessionExpiryS ? `${duration(c.sessionExpiryS)} after the connection` : 'with the connection'],
    ['Waiting', `${count(c.queuedMessages ?? 0, 'message')}, ${bytes(c.queuedBytes)}`],
    ['Not acknowledged', number(c.inFlight)],
    ['Not sent yet', bytes(c.unsentBytes)],
  ]), el('h2', 'Subscriptions'), c.filters?.length
    ? table('', ['Topic filter', 'QoS'], c.filters.map((f) => [text(f.filter), f.qos]))
    : el('p.hint', 'None. It gets only what is sent to it alone.'));
}

export async function client(page, id) {
  const here = path`/api/v1/clients/${id}`;
  const [said_of, now, events, trace] = [0, 1, 2, 3].map(() => el('section'));
  const act = (name, question, action, done) => button(name, async () => {
    if (!await sure(question, name)) return;
    await action().then(() => fill(said, done), (e) => fill(said, text(`${e.message}. ${e.hint ?? ''}`)));
    page.refresh();
  });
  const said = el('p', {role: 'status'});
  fill(page.place, el('p.back', el('a', {href: '#/clients'}, 'Clients')), el('h1', text(id)), said_of, events, now,
    may('POST /api/v1/traces') && trace, el('section.buttons',
      may('DELETE /api/v1/clients/{id}') && act('Disconnect', `Disconnect ${id}? It may come back.`,
        () => call('DELETE', here), 'Disconnected.'),
      may('DELETE /api/v1/clients/{id}/session') && act('End its session',
        `End the session of ${id}? Its subscriptions and the messages that wait for it are gone.`,
        () => call('DELETE', `${here}/session`), 'Its session has ended.'),
      may('POST /api/v1/bans') && act('Ban for an hour', `Ban ${id} for an hour?`,
        () => call('POST', '/api/v1/bans', {clientId: id, durationS: 3600, reason: 'console'}),
        'Banned for an hour.')), said);
  if (trace.isConnected) watch(page, trace, id);
  await page.keep_fresh(async () => {
    const [found, past] = await Promise.all([find(here),
      may('GET /api/v1/clients/{id}/events') && get(`${here}/events`, {max: 100})]);
    fill(said_of, found ? verdict(found) : el('p.verdict', 'No node has a session of this client, so nothing ',
      'is kept for it. A clean session, or one without an expiry, ends with its connection.'));
    if (found) draw_client(now, found);
    draw_events(events, past);
  });
}
