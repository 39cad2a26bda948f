// The list of clients, and one client: why did it miss messages?

import {call_if_exists, find, get, has, may, or_refusal, path} from './api.js';
import {ban_button} from './bans.js';
import {client_commands, send_button} from './commands.js';
import {button, choice, el, facts, failure, fill, no_response, say, sure, table, text} from './dom.js';
import {bytes, count, duration, number, time} from './format.js';
import {draw_queue, is_loss, last_seen, message_search, timeline, why} from './history.js';
import {client_link, receiver_link} from './links.js';
import {exact_field, local_list, search_field} from './list.js';
import {session_losses} from './losses.js';
import {back_link, kept_search} from './search.js';
import {watch} from './trace.js';

// The API lists clients in the order of a hash, so the page sorts what it has loaded.
const rows_max = 50, batch_max = 1000;

export const state = (c) => el(c.connected ? 'span.state.good' : 'span.state',
  c.connected ? 'connected' : 'offline');

const at_least = (c, words) => (c.incomplete ? `at least ${words}` : words);

// A node searches for a second at most, so a page of its response may be empty and not the last.
// After each of them `goes_on` gets the matches so far, and can end the search.
async function find_clients(query, most, goes_on) {
  const found = {clients: [], notHeard: new Set(), next: ''};
  do {
    const answer = await get('/api/v1/clients',
      {...query, from: found.next || query.from, max: most - found.clients.length}).catch(or_refusal);
    if (answer instanceof Error) return {...found, next: '', error: answer};
    found.clients.push(...answer.clients ?? []);
    (answer.notHeard ?? []).forEach((node) => found.notHeard.add(node));
    found.next = answer.next;
  } while (found.next && found.clients.length < most && goes_on(found.clients));
  return found;
}

const collator = new Intl.Collator('en', {numeric: true});
const by_text = (name) => (a, b) => collator.compare(a[name] ?? '', b[name] ?? '');
const by_number = (name) => (a, b) => (a[name] ?? 0) - (b[name] ?? 0);
const columns = [
  ['Client ID', by_text('clientId'), (c) => client_link(c.clientId)],
  ['State', by_number('connected'), state],
  ['Connected since', by_number('connectedAtMs'), (c) => (c.connectedAtMs ? time(c.connectedAtMs) : '')],
  ['Subscriptions', by_number('subscriptions'), (c) => number(c.subscriptions)],
  ['Queued', by_number('queuedMessages'), (c) => at_least(c, number(c.queuedMessages))],
  ['User', by_text('userName'), (c) => text(c.userName)],
  ['Address', by_text('address'), (c) => text(c.address)],
  ['Node', by_text('node'), (c) => text(c.node)],
];

// `view` has the sorted column, its direction and the first row.
function draw_list(place, found, view, load_more) {
  const show = (change) => () => draw_list(place, found, Object.assign(view, change), load_more);
  const all = found.clients.toSorted((a, b) => view.sign * columns[view.column][1](a, b));
  const rows = all.slice(view.first, view.first + rows_max);
  const list = table('', columns.map(([name]) => name), rows.map((c) => columns.map(([, , cell]) => cell(c))));
  list.querySelectorAll('th').forEach((th, column) => {
    const sorted = column === view.column, [name] = columns[column];
    fill(th, button(name, show({column, sign: sorted ? -view.sign : 1, first: 0}), 'sort', `Sort by ${name}`));
    if (sorted) th.setAttribute('aria-sort', view.sign > 0 ? 'ascending' : 'descending');
  });
  const is_partial = found.next || found.error || found.notHeard.size > 0;
  fill(place, no_response('Clients', [...found.notHeard]), found.error && el('p', 'The search is incomplete: ', failure(found.error)),
    el('p.hint', all.length
    ? `${number(view.first + 1)}–${number(view.first + rows.length)} of ${count(all.length, 'match', 'matches')}`
    : 'No client matches', is_partial ? ' so far. There may be more; sorting covers only these.' : '.'),
  all.length > 0 && list, el('div.buttons',
    view.first > 0 && button('Previous page', show({first: view.first - rows_max})),
    view.first + rows_max < all.length && button('Next page', show({first: view.first + rows_max})),
    found.next && button('Load more', load_more)));
}

export async function clients(page) {
  const fields = {contains: search_field('Client ID contains'), userName: exact_field('User'),
    address: search_field('IP address or network', {placeholder: '10.0.0.0/8'}),
    connected: choice('State', [['', 'all'], ['true', 'connected'], ['false', 'offline']], '', {onchange: () => search()})};
  const searched = kept_search(fields);
  const [total, results] = [el('span.hint'), el('section', {'aria-live': 'polite'})];
  const view = {column: 0, sign: 1, first: 0};
  let latest = 0;
  const load = async (query, before = []) => {
    const mine = ++latest;
    const goes_on = (so_far) => {
      if (page.over || mine !== latest) return false;
      fill(results, el('p.hint', `Searching… ${count(before.length + so_far.length, 'match', 'matches')} so far.`));
      return true;
    };
    const found = await find_clients(query, batch_max, goes_on);
    if (mine !== latest) return;
    if (found.error?.status === 400) return fill(results, el('p.bad', {role: 'alert'}, 'Invalid search: ', text(found.error.message)));
    found.clients = before.concat(found.clients);
    draw_list(results, found, Object.assign(view, {first: 0}), () => load({...query, from: found.next}, found.clients));
  };
  const search = () => load(searched());
  const submit = (event) => { event.preventDefault(); search(); };
  fill(page.place, el('div.title', el('h1', 'Clients'), total), el('form.fields', {onsubmit: submit, role: 'search'},
    Object.values(fields).map((f) => f.parts), el('button.first', 'Search')), results, has('history') && message_search());
  await Promise.all([search(), page.keep_fresh(async () => {
    const node = await get('/api/v1/node', {cluster: true}), all = node.cluster ?? node;
    fill(total, `Total: ${all.notHeard?.length ? 'at least ' : ''}${count(all.sessions ?? 0, 'session')}, ${count(all.connections ?? 0, 'connection')}`);
  })]);
}

const is_shared = (f) => f.filter.startsWith('$share/');

// Only the database keeps the count of a session's drops. Otherwise it is in the memory of one node.
const counted = (node) => (node.database ? 'in this session' : has('cluster')
  ? 'since this session moved to its node or that node started'
  : `in this session since the node started, ${duration(Math.ceil(node.uptimeS))} ago`);

function verdict(c, past, node) {
  if (c.dropped > 0) {
    return el('p.verdict.bad', `${at_least(c, count(c.dropped, 'message'))} dropped ${counted(node)}. `, c.lastDropReason
      ? ['Last: ', text(why(c.lastDropReason)), `, ${time(c.lastDropAtMs)}.`] : 'The events below give the reason.');
  }
  if (c.slow) return el('p.verdict.bad', 'Connected, but consuming its messages too slowly.');
  if (c.incomplete) return el('p.verdict', 'Its queue and its drops are unknown, because the database did not respond.');
  const now = c.connected ? 'Connected.' : `Offline, with ${count(c.queuedMessages + c.inFlight, 'queued message')}.`;
  if (past.events.some(is_loss)) return el('p.verdict', `${now} The events below show earlier losses.`);
  return el(c.connected ? 'p.verdict.good' : 'p.verdict', `${now} No messages were dropped ${counted(node)}.`);
}

const no_session = (past) => el('p.verdict', past.notHeard.some((name) => !name.startsWith('(history'))
  ? 'No session of this client was found, but not every node has responded.'
  : 'This client has no session, so no messages are queued for it. A clean session, or one without an expiry, ends with its connection.');

function draw_client(place, c) {
  fill(place, el('h2', 'Session'), facts([
    ['User', c.userName && text(c.userName)],
    ['Address', c.address && text(c.address)],
    ['Listener', c.listener && text(c.listener)],
    ['Node', c.node && text(c.node)],
    ['Connected since', c.connectedAtMs ? time(c.connectedAtMs) : ''],
    ['MQTT version', c.version || 'unknown until it connects'],
    ['Keep-alive', c.connected ? duration(c.keepAliveS) : ''],
    ['Session expiry', c.sessionExpiryS ? `${duration(c.sessionExpiryS)} after disconnecting` : 'on disconnect'],
    ['Queued', at_least(c, `${count(c.queuedMessages ?? 0, 'message')}, ${bytes(c.queuedBytes)}`)],
    ['In flight', number(c.inFlight)],
    ['Send buffer', bytes(c.unsentBytes)],
  ]));
}

export async function client(page, id) {
  const here = path`/api/v1/clients/${id}`;
  const [said_of, now, events, commands, queue, trace] = Array.from({length: 6}, () => el('section'));
  const load_events = timeline(page, events, `${here}/events`, true);
  const said = el('p', {role: 'status'});
  const done = (words) => { if (words) say(said, words); page.refresh(); };
  const load_commands = client_commands(commands, `${here}/commands`, done);
  const act = (name, question, ends_session, action) => button(name, async () => {
    const losses = async () => {
      const c = await find(here);
      return c && ends_session(c) ? (await session_losses([c])).lines : [];
    };
    if (await sure(question, name, {losses})) done(await action().catch(failure));
  });
  const filters = local_list({label: 'Topic filter contains', words: (f) => f.filter, columns: ['Topic filter', 'QoS'],
    row: (f) => [is_shared(f) ? receiver_link(f.filter, true) : text(f.filter), f.qos], empty: 'None. The client receives only point-to-point messages.'});
  const subscriptions = el('section', {hidden: true}, el('h2', 'Subscriptions'), filters.place);
  const of_session = [
    may('DELETE /api/v1/clients/{id}') && act('Disconnect', `Disconnect ${id}? It can reconnect.`, (c) => !c.sessionExpiryS,
      async () => ((await call_if_exists('DELETE', here))?.count ? 'Disconnected.' : 'The client was not connected.')),
    may('DELETE /api/v1/clients/{id}/session') && act('Delete session', `Delete the session of ${id}?`, () => true,
      async () => (await call_if_exists('DELETE', `${here}/session`) ? 'Session deleted.' : 'The client had no session.'))].filter(Boolean);
  fill(page.place, back_link('Clients', 'clients'),
    el('div.title', el('h1', text(id)), el('div.buttons', send_button(id, done), of_session,
      ban_button('Ban client', 'clientId', id, done))),
    said, said_of, may('POST /api/v1/traces') && trace, commands, events, queue, now, subscriptions);
  if (trace.isConnected) watch(page, trace, id);
  await page.keep_fresh(async () => {
    const commands_loaded = load_commands();  // which can take long in an outage
    const [found, past, node] = await Promise.all([find(here), load_events(), get('/api/v1/node')]);
    fill(said_of, found ? verdict(found, past, node) : no_session(past),
      found?.filters.some(is_shared) && el('p', 'More messages may wait in its shared subscriptions, which are linked below.'),
      !found?.connected && past.lastSeenMs && await last_seen(`${here}/events`, past.lastSeenMs));
    for (const part of [...of_session, subscriptions]) part.hidden = !found;
    filters.show(found?.filters);
    if (found) draw_client(now, found);
    else fill(now);
    draw_queue(queue, found?.queuedMessages + found?.inFlight > 0 && await find(`${here}/queue`, {max: 20}).catch(or_refusal));
    await commands_loaded;
  });
}
