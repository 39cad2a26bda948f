// What is wrong now, the last hour, and the nodes.

import {find, get} from './api.js';
import {charts} from './chart.js';
import {el, facts, fill, table, text} from './dom.js';
import {bytes, count, duration, number, rate} from './format.js';
import {client_link} from './clients.js';

function link_of(subject) {
  const rule = /^rule (.+)$/.exec(subject);
  return rule && el('a', {href: `#/rules/${encodeURIComponent(rule[1])}`}, 'Look at the rule');
}

const trouble = (t) => el('li', el('p', text(t.what)), t.hint && el('p.hint', text(t.hint)),
  link_of(t.subject ?? ''));

function draw_troubles(place, all, clients_miss) {
  fill(place, all.length
    ? [el('h1.bad', count(all.length, 'thing is', 'things are') + ' wrong'),
      el('ul.troubles', all.map(trouble))]
    : [el('h1.good', clients_miss ? 'Nodes and rules work' : 'Nothing is wrong')]);
}

const state = (bad, name) => el(bad ? 'span.state.bad' : 'span.state.good', name);

function draw_nodes(place, self, cluster) {
  const link = (n) => n.reachable && n.link ? [duration((n.link.roundTripMs ?? 0) / 1000),
    count(n.link.backlogMessages ?? 0, 'message')]
    : ['–', n.link ? count(n.link.backlogMessages ?? 0, 'message') : '–'];
  const others = (cluster?.others ?? []).map((n) => {
    const bad = n.standing !== 'left' && (n.standing !== 'alive' || !n.reachable);
    return [text(n.name), state(bad, n.standing === 'alive' && bad ? 'cannot be reached' : n.standing),
      number(n.link?.clients), ...link(n), text(n.address)];
  });
  const me = [[text(self.name), ' (this one)'], state(self.state !== 'ready', self.state),
    number(self.sessions), '–', '–', text(cluster?.self?.address ?? '')];
  fill(place, el('h2', 'Nodes'), table('', cluster
    ? ['Node', 'State', 'Sessions', 'Round trip', 'Waiting for it', 'Address']
    : ['Node', 'State', 'Sessions', 'Version', 'Running for', 'Memory'], cluster ? [me, ...others]
    : [[text(self.name), me[1], me[2], self.version, duration(self.uptimeS),
      bytes(self.overload?.memoryBytes)]]));
}

function draw_database(place, d) {
  const known = d?.synchronousStandby !== undefined, counted = d?.countedMs > 0;
  fill(place, d && [el('h2', 'Database'), facts([
    ['Lease', state(!d.lease, d.lease ? 'held' : 'lost')],
    ['Commit latency', d.lease ? `${(d.heartbeatMs ?? 0).toFixed(1)} ms` : ''],
    ['Synchronous standby', known ? state(!d.synchronousStandby, d.synchronousStandby ? 'yes' : 'no') : ''],
    ['Oldest snapshot', known
      ? `${duration(d.oldestSnapshotS)}, ${count(d.oldestSnapshotTransactions ?? 0, 'transaction')}` : ''],
    ['Offline sessions', counted ? number(d.offlineSessions) : ''],
    ['Queued messages', counted ? number(d.queuedMessages) : ''],
    ['Delayed messages', counted ? number(d.delayedMessages) : ''],
    ['Size of messages', bytes(d.queuedBytes) + (d.bytesMax ? ` of ${bytes(d.bytesMax)}` : '')],
  ])]);
}

function draw_slow(place, all) {
  fill(place, all.length > 0 && [el('h2', 'Clients that miss messages'),
    table('', ['Client', 'Dropped', 'Waiting', 'Behind for'], all.map((s) => [
      client_link(s.clientId), number(s.dropped), count(s.queuedMessages ?? 0, 'message'),
      s.behindMs ? duration(s.behindMs / 1000) : '–']))]);
}

export async function now(page) {
  const [troubles, nodes, slow] = [el('section', {'aria-live': 'polite'}), el('section'), el('section')];
  const hour = charts([
    ['Clients connected', 'connections', number],
    ['Messages in', 'messagesIn', rate],
    ['Messages out', 'messagesOut', rate],
    ['Messages dropped', 'dropped', rate, true],
    ['Waiting for clients', 'queued', number],
    ['Waiting in rules', 'rulesLag', number],
    ['Sessions', 'sessions', number],
    ['Memory', 'memoryBytes', bytes],
  ]);
  const [title, database] = [el('h2'), el('section')];
  await page.keep_fresh(async () => {
    const [wrong, self, cluster, history, late] = await Promise.all([get('/api/v1/troubles'),
      get('/api/v1/node'), find('/api/v1/cluster'), get('/api/v1/history'),
      get('/api/v1/slow-subscribers', {by: 'dropped', max: 10})]);
    const miss = (late.subscribers ?? []).filter((s) => s.slow || s.dropped);
    draw_troubles(troubles, wrong.troubles ?? [], miss.length > 0);
    fill(title, 'The last hour', cluster && [' of node ', text(self.name)]);
    hour.draw(history);
    draw_nodes(nodes, self, cluster);
    draw_database(database, self.database);
    draw_slow(slow, miss);
    if (!page.place.firstChild)
      fill(page.place, troubles, slow, el('section', title, hour.place), nodes, self.database && database);
  });
}
