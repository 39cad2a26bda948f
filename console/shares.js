// Shared subscriptions: what waits in each, and what its members hold.

import {call, find, get, may, path} from './api.js';
import {button, el, facts, failure, fill, no_response, say, sure, table, text} from './dom.js';
import {bytes, count, number} from './format.js';
import {client_link} from './links.js';
import {paged_list} from './list.js';
import {session_losses, share_name} from './losses.js';
import {back_link} from './search.js';

const share_link = (name) => el('a', {href: `#/shares/${encodeURIComponent(name)}`}, text(name));

const is_stranded = (s) => !s.connectedMembers && (s.queuedMessages > 0 || s.heldMessages > 0);
const members = (s) => el(is_stranded(s) ? 'span.bad' : 'span', `${number(s.connectedMembers)} connected`,
  s.offlineMembers > 0 && `, ${number(s.offlineMembers)} offline`);

// Whether a topic matches both filters.
function overlap(a, b) {
  const [x, y] = [a.split('/'), b.split('/')];
  if (a.startsWith('$') !== b.startsWith('$')) return false;
  for (let i = 0; i < Math.max(x.length, y.length); ++i) {
    if (x[i] === '#' || y[i] === '#') return true;
    if (x[i] === undefined || y[i] === undefined || x[i] !== y[i] && x[i] !== '+' && y[i] !== '+') return false;
  }
  return true;
}

// The node cannot search them by topic.
async function load_shares({filter, from, max}) {
  const page = await get('/api/v1/shares', {from, max: filter ? 1000 : max});
  return {...page, shares: page.shares.filter((s) => !filter || overlap(s.filter, filter))};
}

export const share_list = (page, more) => paged_list(page, {load: load_shares, items: 'shares',
  columns: ['Name', 'Shared filter', 'Queued', 'Held by members', 'Members', 'Dropped'],
  row: (s) => [share_link(s.name), text(s.filter), number(s.queuedMessages), number(s.heldMessages), members(s),
    number(s.dropped)], ...more});

const restart_hint = () => el('p.hint', 'Without PostgreSQL, a restart of the node resets the count of dropped messages.');

export async function shares(page) {
  const list = share_list(page, {empty: 'None. Clients form one by subscribing to $share/NAME/FILTER.'});
  fill(page.place, el('h1', 'Shared subscriptions'), el('section', list.place), restart_hint());
  await page.keep_fresh(list.refresh);
}

// The sessions of the members end too, with all that they hold.
async function removal_losses(here, filter) {
  const {shares: [s], notHeard} = await get(here, {filter});
  const clients = await Promise.all(s.members.map((m) => find(path`/api/v1/clients/${m.clientId}`)));
  const others = await session_losses(clients.filter(Boolean), {removed: share_name(s),
    is_partial: notHeard.length > 0 || s.members.length < s.connectedMembers + s.offlineMembers});
  return {...others, lines: [`${count(s.queuedMessages + s.heldMessages, 'message')} of ${share_name(s)}`,
    ...(clients.length ? others.lines : [])]};
}

function filter_section(s, remove) {
  const is_removable = may('DELETE /api/v1/shares/{name}') && !s.declared && !s.connectedMembers;
  return el('section', el('div.title', el('h2', text(s.filter)),
    is_removable && button('Remove', () => remove(s), 'small', `Remove ${s.filter}`)),
  facts([['Queued', `${number(s.queuedMessages)} (${bytes(s.queuedBytes)})`], ['Held by members', number(s.heldMessages)],
    ['Members', members(s)], ['Dropped', number(s.dropped)], ['Strategy', s.strategy],
    ['Declared', s.declared ? 'yes' : 'no']]),
  s.members?.length > 0 && table('', ['Member', 'State', 'Session', 'QoS', 'Held', 'In flight', 'Node'],
    s.members.map((m) => [client_link(m.clientId), m.connected ? 'connected' : 'offline',
      m.persistent ? 'persistent' : 'clean', m.qos ?? 0, number(m.heldMessages), number(m.inFlight), text(m.node ?? '')])));
}

export async function share(page, name) {
  const here = path`/api/v1/shares/${name}`;
  const [said, filters] = [el('p', {role: 'status'}), el('div')];
  const remove = async (s) => {
    if (!await sure(`Remove ${share_name(s)}, and end the sessions of its members?`, 'Remove',
      {losses: async () => (await removal_losses(here, s.filter)).lines})) return;
    // The response counts only the group's messages, and the dialog may have been open for long.
    const others = await removal_losses(here, s.filter).catch(() => ({messages: 0, may_be_more: true}));
    say(said, await call('DELETE', `${here}?filter=${encodeURIComponent(s.filter)}`).then((r) => [others.may_be_more && 'At least ',
      `${count(r.messages + others.messages, 'message')} deleted, ${count(r.sessions, 'session')} ended.`], failure));
    await page.refresh();
  };
  fill(page.place, back_link('Shared subscriptions', 'shares'), el('h1', text(name)), said, filters, restart_hint());
  await page.keep_fresh(async () => {
    const found = await find(here);
    fill(filters, found ? [no_response('Held messages', found.notHeard), found.shares.map((s) => filter_section(s, remove)),
      Boolean(found.next) && el('p.hint', 'The group has more filters. `dunlin shares show` lists all.')]
      : el('p.hint', 'There is no such shared subscription.'));
  });
}
