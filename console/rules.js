// Rules and queues, and the messages that a rule could not deliver.

import {call, find, get, has, may, path} from './api.js';
import {button, el, facts, failure, fill, say, sure, text} from './dom.js';
import {count, duration, number, rate, time} from './format.js';
import {local_list, paged_list, search_field} from './list.js';
import {message_dialog, preview} from './payload.js';
import {queue_link, queue_list} from './queues.js';
import {may_edit, no_such_rule, test_connector} from './rule_editor.js';
import {back_link} from './search.js';

export const rule_link = (id) => el('a', {href: `#/rules/${encodeURIComponent(id)}`}, text(id));
export const is_failing = (r) => !['running', 'paused', 'standby'].includes(r.state);
const state = (r) => el(r.state === 'running' ? 'span.state.good' : is_failing(r) ? 'span.state.bad' : 'span.state', r.state);
const filters = (r, prefix = '') => r.topic || r.topics?.map((filter) => prefix + filter).join(', ');
const local = (r) => text(r.type === 'status' ? `clients ${r.clients?.join(', ') || r.group}` : filters(r, r.localPrefix) ?? '');
const remote = (r) => (r.queue && !r.connector && has('embedded_queue') ? queue_link(r.queue)
  : text([r.connector, r.queue || (r.type === 'inbound' || r.localPrefix || r.remotePrefix) && filters(r, r.remotePrefix)]
    .filter(Boolean).join(': ')));
const ends = (r) => (r.type === 'inbound' ? [remote(r), local(r)] : [local(r), remote(r)]);
const dead = (n) => (n ? el('span.bad', number(n)) : '0');

const load_rules = () => get('/api/v1/rules', {cluster: true});
const missing_nodes = ({notHeard}) => notHeard?.length > 0
  && el('p.bad', 'The figures are too low: no response from ', text(notHeard.join(', ')), '.');

export async function rules(page) {
  const missing = el('div'), queues = queue_list();
  const all = local_list({label: 'Rule, topic, queue or connector contains', empty: 'There are no rules.',
    words: (r) => [r.id, filters(r), r.queue, r.connector].join(' '),
    columns: ['Rule', 'State', 'Rate', 'Lag', 'Dead letters', 'Source', 'Destination'],
    row: (r) => [rule_link(r.id), state(r), rate(r.rate), number(r.lag), dead(r.deadLettersKept), ...ends(r)]});
  fill(page.place, el('h1', 'Rules and queues'), el('section', el('div.title', el('h2', has('cluster') ? 'Rules of the cluster' : 'Rules'),
    may_edit() && has('catalog') && el('a', {href: '#/edit-rule'}, 'New rule')), missing, all.place),
  has('embedded_queue') && el('section', el('h2', 'Embedded queues'), queues.place));
  await page.keep_fresh(async () => {
    const [known, stored] = await Promise.all([load_rules(),
      has('embedded_queue') && get('/api/v1/queues')]);
    fill(missing, missing_nodes(known));
    all.show(known.rules);
    queues.show(stored.queues);
  });
}

function draw_rule(place, r, known) {
  if (!r.type) {  // only its messages are left, and no counters
    return fill(place, missing_nodes(known), facts([['State', state(r)], ['Lag', number(r.lag)], ['Dead letters', dead(r.deadLettersKept)]]));
  }
  const [source, destination] = ends(r);
  const error = r.lastError && [text(r.lastError), ` (${time(r.lastErrorMs)})`], persists = is_failing(r) || r.dropping || r.deadLettersKept > 0;
  fill(place, missing_nodes(known), error && persists && el('p.verdict.bad', error),
    facts([['State', state(r)], ['Source', source], ['Destination', destination],
      ['Condition', r.condition && el('code', text(r.condition))],
      ['Accepted', count(r.taken, 'message')], ['Delivered', `${number(r.sent)}, now ${rate(r.rate)}`],
      ['Filtered', r.condition || r.filtered
        ? count(r.filtered, 'message') + (r.unreadable ? `, ${number(r.unreadable)} of them not JSON or too large` : '') : ''],
      ['Lag', number(r.lag) + (r.backlog ? `, ${number(r.backlog)} in the backend` : '')
        + (r.lag || r.oldestMs ? `, the oldest for ${duration(r.oldestMs / 1000)}` : '')],
      ['Expired', number(r.expired)], ['Dropped', r.dropped ? number(r.dropped) : ''],
      ['Dead letters', dead(r.deadLettersKept)], ['Last error', persists ? '' : error]]),
    el('p.hint', 'A node counts accepted, delivered, filtered, expired and dropped messages since it started.'));
}

// This route always ignores the case.
function letter_list(page, route) {
  const names = ['Time', 'Reason', 'Topic or queue', 'Client or message ID'];
  const cells = (d) => [time(d.timeMs), d.reason, d.topic, d.clientId];
  const view = (d) => message_dialog(d, cells(d).map((value, i) => [names[i], value]));
  return paged_list(page, {fields: {contains: search_field('Dead letter contains')},
    load: async (query) => await find(route, {...query, ignoreCase: undefined}) ?? {},
    items: 'deadLetters', columns: [...names, 'Payload', ''], empty: 'No dead letter matches.',
    row: (d, i) => [...cells(d).map(text), preview(d), button('View', () => view(d), 'small', `View dead letter ${i + 1}`)]});
}

export async function rule(page, id) {
  const here = path`/api/v1/rules/${id}`, letters_route = '/api/v1/rules/{id}/dead-letters';
  const [now, about_letters, said] = [el('section'), el('div'), el('p', {role: 'status'})];
  const list = letter_list(page, `${here}/dead-letters`);
  const letters = el('section', {hidden: true}, el('h2', 'Dead letters'), about_letters, list.place);
  const act = (send, done) => async () => {
    fill(said, 'Working…');
    say(said, await send().then((n) => `${count(n, 'message')} ${done}.`, failure));
    await Promise.all([list.reload(), page.refresh()]);
  };
  // Only as many as there are now: those that fail again come back to the list.
  const retry = act(async () => {
    const all = (await get(here)).deadLettersKept ?? 0;
    let tried = 0;
    for (let n = 1; n && tried < all; tried += n) {
      n = (await call('POST', `${here}/dead-letters/retry?max=${Math.min(all - tried, 1000)}`)).count ?? 0;
    }
    return tried;
  }, 'retried');
  const remove = act(async () => (await call('DELETE', `${here}/dead-letters`)).count, 'deleted');
  const ask_and_remove = async () => {
    if (await sure(`Delete all dead letters of ${id}?`, 'Delete',
      {losses: async () => [count((await get(here)).deadLettersKept, 'dead letter')]})) await remove();
  };
  const remove_rule = async () => {
    const losses = async () => {
      const r = await get(here, {cluster: true});
      return [`only its definition. It still delivers ${count(r.lag, 'waiting message')}, `
        + `and keeps ${count(r.deadLettersKept, 'dead letter')} on this page.`];
    };
    if (!await sure(`Remove the rule ${id} from all nodes?`, 'Remove', {losses})) return;
    await call('DELETE', here).then(() => { location.hash = '#/rules'; }, (e) => say(said, failure(e)));
  };
  const switches = el('div.buttons');
  const switch_to = (name) => button(name, async () => {
    await call('POST', `${here}/${name.toLowerCase()}`).catch((e) => say(said, failure(e)));
    page.refresh();
  });
  fill(page.place, back_link('Rules and queues', 'rules'), el('h1', text(id)), now,
    switches, said, letters);
  await page.keep_fresh(async () => {
    const [known, own] = await Promise.all([load_rules(), has('cluster') && find(here)]);
    const r = known.rules?.find((one) => one.id === id);
    fill(switches, r?.source === 'api' && may('POST /api/v1/rules/{id}/pause')
      && [switch_to(r.state === 'paused' ? 'Resume' : 'Pause'),
        button('Edit', () => { location.hash = `#/edit-rule/${encodeURIComponent(id)}`; }),
        button('Remove rule', remove_rule)],
    r?.connector && may('POST /api/v1/connectors/{name}/test') && button('Test connector', () => test_connector(said, r.connector)));
    letters.hidden = !r;
    if (!r) return fill(now, missing_nodes(known), no_such_rule());
    draw_rule(now, r, known);
    const total = (has('cluster') ? own : r)?.deadLettersKept ?? 0, elsewhere = r.deadLettersKept - total;
    fill(about_letters, elsewhere > 0 && el('p.hint', `Other nodes hold ${count(elsewhere, 'dead letter')}. Open their consoles to manage those.`),
      total > 0 && el('div.buttons', r.state === 'removed' ? el('span.hint', 'To retry them, add the rule again.')
        : may(`POST ${letters_route}/retry`) && button('Retry all', retry, 'first'),
      may(`DELETE ${letters_route}`) && button('Delete all', ask_and_remove)));
    await list.refresh();
  });
}
