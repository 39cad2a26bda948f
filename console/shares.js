// Shared subscriptions: what waits in each, and what its members hold.

import {call, find, get, may, path} from './api.js';
import {button, el, facts, failure, fill, no_response, sure, table, text} from './dom.js';
import {bytes, count, number} from './format.js';
import {client_link} from './links.js';
import {paged_list} from './list.js';

const share_link = (name) => el('a', {href: `#/shares/${encodeURIComponent(name)}`}, text(name));

const is_stranded = (s) => !s.connectedMembers && (s.queuedMessages > 0 || s.heldMessages > 0);
const members = (s) => el(is_stranded(s) ? 'span.bad' : 'span', `${number(s.connectedMembers)} connected`,
  s.offlineMembers > 0 && `, ${number(s.offlineMembers)} offline`);

export async function shares(page) {
  const list = paged_list(page, {load: (query) => get('/api/v1/shares', query), items: 'shares',
    empty: 'None. Clients form one by subscribing to $share/NAME/FILTER.',
    columns: ['Name', 'Topic filter', 'Queued', 'Held by members', 'Members', 'Dropped'],
    row: (s) => [share_link(s.name), text(s.filter), number(s.queuedMessages), number(s.heldMessages), members(s),
      number(s.dropped)]});
  fill(page.place, el('h1', 'Shared subscriptions'), el('section', list.place));
  await page.keep_fresh(list.reload);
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
    if (!await sure(`Delete the messages of $share/${name}/${s.filter}, and end the sessions of its members? `
      + 'They also lose their other subscriptions and messages.', 'Remove')) return;
    await call('DELETE', `${here}?filter=${encodeURIComponent(s.filter)}`).then(
      (r) => fill(said, `${count(r.messages ?? 0, 'message')} deleted, ${count(r.sessions ?? 0, 'session')} ended.`),
      (e) => fill(said, failure(e)));
    await page.refresh();
  };
  fill(page.place, el('p.back', el('a', {href: '#/shares'}, 'Shared subscriptions')), el('h1', text(name)), said, filters);
  await page.keep_fresh(async () => {
    const found = await find(here);
    fill(filters, found ? [no_response('Held messages', found.notHeard), found.shares.map((s) => filter_section(s, remove)),
      Boolean(found.next) && el('p.hint', 'The group has more filters. `dunlin shares show` lists all.')]
      : el('p.hint', 'There is no such shared subscription.'));
  });
}
