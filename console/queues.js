// The embedded queues: their consumer groups, and their messages, which browsing does not consume.

import {call, find, get, has, may, path} from './api.js';
import {button, el, facts, failure, fill, say, sure, table, text} from './dom.js';
import {bytes, count, duration, number, time} from './format.js';
import {local_list} from './list.js';
import {message_dialog, preview} from './payload.js';
import {back_link} from './search.js';

const rows_max = 50, route = '/api/v1/queues/{topic}';

export const queue_link = (name) => el('a', {href: `#/queues/${encodeURIComponent(name)}`}, text(name));

// A group stays for a day after its last consumer has stopped.
const idle_max_s = 300;
const has_stopped = (g) => g.lag > 0 && g.idleS > idle_max_s;
export const accumulates = (q) => q.messages > 0 && (q.groups ?? []).every(has_stopped);
const no_consumer = (q) => (accumulates(q) ? el('span.bad', 'No consumer: messages accumulate') : 'none');

export function queue_list() {
  const groups = (q) => q.groups.map((g) => el(has_stopped(g) ? 'div.bad' : 'div', text(g.group), ': ',
    count(g.lag, 'message'), ' behind', g.idleS > 60 && `, idle for ${duration(g.idleS)}`));
  return local_list({label: 'Queue contains', words: (q) => q.topic, empty: 'None yet.',
    columns: ['Queue', 'Messages', 'Size', 'Consumer groups'],
    row: (q) => [queue_link(q.topic), number(q.messages), bytes(q.bytes), q.groups?.length ? groups(q) : no_consumer(q)]});
}

function draw_queue(place, q, remove_group) {
  fill(place, facts([['Messages', number(q.messages)], ['Size', bytes(q.bytes)], ['Expired unread since the node started', number(q.expired)],
    ['Consumer groups', q.groups?.length || no_consumer(q)]]),
  q.groups?.length > 0 && table('', ['Consumer group', 'Lag', 'In flight', 'Last poll', ''], q.groups.map((g) => [
    text(g.group), number(g.lag), number(g.delivered), `${duration(Math.round(g.idleS))} ago`,
    may(`DELETE ${route}/groups/{group}`) && button('Remove', () => remove_group(g.group), 'small', `Remove group ${g.group}`)])));
}

// `at` has the offset of this page and those of the pages before it.
function draw_messages(place, all, at, total, go_to) {
  const first = at.at(-1), end = first + all.length, newest = Math.max(end, total - rows_max);
  const view = (m) => message_dialog(m, [['Message ID', m.messageId], ['Time', time(m.bornMs)], ['Tag', m.tag],
    ['Keys', m.keys?.join(', ')], ['Message group', m.messageGroup]]);
  fill(place, el('h2', 'Messages'), el('p.hint', all.length
    ? `${number(first + 1)}–${number(end)} of ${number(Math.max(total, end))}, oldest first, including acknowledged ones.`
    : 'No messages.'),
  el('div.buttons', at.length > 1 && button('Previous page', () => go_to(at.slice(0, -1))),
    all.length > 0 && end < total && [button('Next page', () => go_to([...at, end])),
      button('Newest', () => go_to([...at, newest]))],
    button('Reload', () => go_to(all.length ? at : [0]))),
  all.length > 0 && table('', ['Time', 'Topic', 'Client ID', 'Payload', ''], all.map((m, i) => [time(m.bornMs),
    text(m.properties?.topic ?? ''), text(m.properties?.clientId ?? ''), preview(m),
    button('View', () => view(m), 'small', `View message ${first + i + 1}`)])));
}

export async function queue(page, name) {
  const here = path`/api/v1/queues/${name}`;
  const [now, actions, messages, said] = [el('section'), el('div.buttons'), el('section'), el('p', {role: 'status'})];
  const load = async () => has('embedded_queue') && (await get('/api/v1/queues')).queues?.find((q) => q.topic === name);
  let latest = 0;
  const go_to = async (at) => {
    if (!may(`GET ${route}/peek`)) return fill(messages, el('p.hint', 'Messages need a key with the role operator.'));
    const mine = ++latest;
    const [q, found] = await Promise.all([load(), find(`${here}/peek`, {offset: at.at(-1), max: rows_max})]);
    if (mine !== latest) return;
    if (q && found) draw_messages(messages, found.messages ?? [], at, q.messages, go_to);
    else fill(messages);
  };
  const remove = async (verb, question, lines, where, done) => {
    if (!await sure(question, verb, {losses: () => load().then((q) => (q ? lines(q) : []))})) return;
    say(said, await call('DELETE', where).then((r) => done(r.count ?? 0), failure));
    await Promise.all([page.refresh(), go_to([0])]);
  };
  const content = (q) => [[count(q.messages, 'message'),
    ...q.groups.map((g) => `${number(g.lag)} of them not acknowledged by ${g.group}`)].join(', ')];
  const positions = (groups) => groups.map((g) => `the position of the consumer group ${g.group}, which is ${count(g.lag, 'message')} behind`);
  const purge = () => remove('Purge', `Delete all messages of ${name}, even unread ones? Its consumer groups stay.`,
    content, `${here}/messages`, (n) => `${count(n, 'message')} deleted.`);
  const remove_queue = () => remove('Delete', `Delete the queue ${name}? A rule or consumer that still uses it creates it again.`,
    (q) => [...content(q), ...positions(q.groups)], here, () => 'Queue deleted.');
  const remove_group = (group) => remove('Remove', `Remove the consumer group ${group}?`,
    (q) => positions(q.groups.filter((g) => g.group === group)), here + path`/groups/${group}`, () => 'Consumer group removed.');
  fill(page.place, back_link('Rules and queues', 'rules'), el('div.title', el('h1', 'Queue ', text(name)),
    actions), said, now, messages);
  await Promise.all([go_to([0]), page.keep_fresh(async () => {
    const q = await load();
    if (q) draw_queue(now, q, remove_group);
    else fill(now, el('p.hint', 'There is no such queue. Its first message or consumer creates it.'));
    fill(actions, q && may(`DELETE ${route}`) && [button('Purge queue', purge), button('Delete queue', remove_queue)]);
  })]);
}
