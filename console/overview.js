// The first page: alerts, the cluster's totals, its nodes, and its last hour.

import {get, has} from './api.js';
import {charts} from './chart.js';
import {el, facts, fill, no_response, table, text} from './dom.js';
import {bytes, count, duration, number, rate, time} from './format.js';
import {receiver_link} from './links.js';
import {node_table} from './nodes.js';
import {accumulates, queue_link} from './queues.js';
import {rule_link} from './rules.js';

// Rules that fail in the same way, such as those of one backend, share an alert.
function to_alerts(troubles) {
  const alerts = new Map();
  for (const t of troubles) {
    const rule = /^rule (.+)$/.exec(t.subject ?? '')?.[1];
    const cause = rule && t.what.startsWith(`${t.subject} is `) && t.what.slice(`${t.subject} is `.length);
    const key = cause ? cause.replace(/ after \d+ (ms|milliseconds)/, '') : t.what;  // of one attempt
    if (!alerts.has(key)) alerts.set(key, {...t, cause, rules: [], nodes: new Set()});
    const alert = alerts.get(key);
    if (rule && !alert.rules.includes(rule)) alert.rules.push(rule);
    (t.nodes ?? []).forEach((node) => alert.nodes.add(node));
  }
  return [...alerts.values()];
}

const alert_item = (a) => el('li',
  el('p', text(a.rules.length > 1 ? `${a.rules.length} rules are ${a.cause}` : a.what)),
  el('p.hint', has('cluster') && a.nodes.size > 0 && ['Reported by ', text([...a.nodes].sort().join(', ')), a.hint ? ': ' : '. '],
    a.hint && [a.hint.split('`').map((part, i) => (i % 2 ? el('code', part) : part)), a.rules.length > 0 && '. '],
    a.rules.length > 0 && el('span.links', 'Open:', a.rules.map(rule_link))));

const links_max = 10;

const queues_alert = (all) => el('li',
  el('p', `Messages accumulate in ${count(all.length, 'queue')} without a consumer`),
  el('p.hint', 'Start a consumer, or purge the queue and remove the rule that fills it. ',
    el('span.links', 'Open:', all.slice(0, links_max).map((q) => queue_link(q.topic)),
      all.length > links_max && el('a', {href: '#/rules'}, 'all queues'))));

function draw_alerts(place, {troubles = [], notHeard}, queues) {
  const unread = queues.filter(accumulates);
  const all = [...to_alerts(troubles).map(alert_item), ...(unread.length ? [queues_alert(unread)] : [])];
  fill(place, el('div.title', el('h1', 'Overview'),
    el(all.length ? 'span.state.bad' : 'span.state.good', all.length ? count(all.length, 'alert') : 'No alerts')),
  no_response('Alerts', notHeard),
  all.length > 0 && el('ul.alerts', {'aria-label': 'Alerts'}, all));
}

function draw_totals(place, self, latest) {
  const all = self.cluster ?? {...latest, ...self, memoryBytes: self.overload?.memoryBytes};
  fill(place, el('h2', self.cluster ? `Cluster totals (${count(all.nodes, 'node')})` : 'Totals'),
    all.notHeard?.length > 0 && el('p.bad', 'The totals are too low: no response from ',
      text(all.notHeard.join(', ')), '.'),
    el('dl.totals', [['Connections', number(all.connections)], ['Sessions', number(all.sessions)],
      ['Subscriptions', number(all.subscriptions)], ['Messages in', rate(all.messagesIn)],
      ['Messages out', rate(all.messagesOut)], ['Memory', bytes(all.memoryBytes)],
    ].map(([name, value]) => el('div', el('dt', name), el('dd', value)))));
}

const state = (bad, name) => el(bad ? 'span.state.bad' : 'span.state.good', name);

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
    ['Counted at', counted ? time(d.countedMs) : ''],
    ['Size of messages', bytes(d.queuedBytes) + (d.bytesMax ? ` of ${bytes(d.bytesMax)}` : '')],
  ])]);
}

const time_or_dash = (seconds) => (seconds === undefined ? '–' : duration(seconds));

function draw_backlogs(place, {backlogs = []}) {
  fill(place, backlogs.length > 0 && [el('h2', 'Longest backlogs'),
    table('', ['Receiver', 'Messages', 'Size', 'Oldest', 'Room for', 'Full in', 'Expires in', 'Dropped'], backlogs.map((b) => [
      b.kind === 'queue' ? queue_link(b.name) : receiver_link(b.name, b.kind === 'group'), number(b.messages), bytes(b.bytes),
      time_or_dash(b.oldestS), b.roomMessages === undefined ? '–' : count(b.roomMessages, 'message'), time_or_dash(b.fullInS),
      time_or_dash(b.expiresInS), number(b.dropped)]))]);
}

function draw_slow(place, {subscribers = [], notHeard}) {
  const all = subscribers.filter((s) => s.slow || s.dropped);
  fill(place, all.length > 0 && [el('h2', 'Slow subscribers and dropped messages'), no_response('Clients', notHeard),
    table('', ['Client', 'Dropped', 'Queued', 'Lagging for'], all.map((s) => [
      receiver_link(s.clientId, s.isGroup), number(s.dropped), count(s.queuedMessages ?? 0, 'message'),
      s.behindMs ? duration(s.behindMs / 1000) : '–']))]);
}

export async function overview(page) {
  const alerts = el('section', {'aria-live': 'polite'}), title = el('div');
  const [totals, backlogs, database, slow] = [el('section'), el('section'), el('section'), el('section')];
  const nodes = node_table(page);
  const hour = charts([
    ['Connections', 'connections', number],
    ['Messages in', 'messagesIn', rate],
    ['Messages out', 'messagesOut', rate],
    ['Messages dropped', 'dropped', rate, true],
    ['Sessions', 'sessions', number],
    ['Queued for clients', 'queued', number],
    ['Rule lag', 'rulesLag', number],
    ['Memory', 'memoryBytes', bytes],
  ]);
  await page.keep_fresh(async () => {
    const [wrong, self, cluster, history, late, longest, stored] = await Promise.all([get('/api/v1/troubles'),
      get('/api/v1/node', {cluster: true}), has('cluster') && get('/api/v1/cluster'),
      get('/api/v1/history', {cluster: true}), get('/api/v1/slow-subscribers', {by: 'dropped', max: 10}),
      get('/api/v1/backlogs'), has('embedded_queue') && get('/api/v1/queues')]);
    draw_alerts(alerts, wrong, stored.queues ?? []);
    draw_totals(totals, self, history.samples?.at(-1));
    nodes.draw(self, cluster, history.samples?.at(-1));
    draw_database(database, self.database);
    fill(title, el('h2', 'Last hour', cluster && ' of the cluster'), no_response('Samples', history.notHeard));
    hour.draw(history);
    draw_backlogs(backlogs, longest);
    draw_slow(slow, late);
    if (!page.place.firstChild)
      fill(page.place, alerts, totals, backlogs, nodes.place, el('section', title, hour.place), database, slow);
  });
}
