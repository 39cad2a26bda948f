// Rules and queues, and the messages that a rule could not deliver.

import {call, find, get, has, may, path} from './api.js';
import {button, el, facts, fill, sure, table, text} from './dom.js';
import {count, duration, number, rate, time} from './format.js';
import {local_list} from './list.js';
import {message_dialog, preview} from './payload.js';
import {queue_link, queue_list} from './queues.js';
import {may_edit, no_such_rule, test_connector} from './rule_editor.js';

const letters_first = 50, letters_max = 1000;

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
      ['Dead letters', dead(r.deadLettersKept)], ['Last error', persists ? '' : error]]));
}

function letter_table(all, inbound) {
  const columns = inbound ? ['Source', 'Message ID'] : ['Topic', 'Client ID'];
  const view = (d) => message_dialog(d, [['Time', time(d.timeMs)], ['Reason', d.reason], [columns[0], d.topic],
    [columns[1], d.clientId]]);
  return table('', ['Time', 'Reason', ...columns, 'Payload', ''], all.map((d, i) => [time(d.timeMs), text(d.reason),
    text(d.topic), text(d.clientId), preview(d), button('View', () => view(d), 'small', `View dead letter ${i + 1}`)]));
}

export async function rule(page, id) {
  const here = path`/api/v1/rules/${id}`, letters_route = '/api/v1/rules/{id}/dead-letters';
  const [now, letters, said] = [el('section'), el('section'), el('p', {role: 'status'})];
  const act = (send, done) => async () => {
    fill(said, 'Working…');
    await send().then((n) => fill(said, `${count(n, 'message')} ${done}.`),
      (e) => fill(said, text(`${e.message}. ${e.hint ?? ''}`)));
    page.refresh();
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
    if (await sure(`Delete all dead letters of ${id}?`, 'Delete')) await remove();
  };
  const remove_rule = async () => {
    if (!await sure(`Remove the rule ${id} from all nodes? Its spool is still delivered.`, 'Remove')) return;
    await call('DELETE', here);
    location.hash = '#/rules';
  };
  const switches = el('div.buttons');
  let max = letters_first;
  const show_more = () => { max = Math.min(max * 4, letters_max); page.refresh(); };
  const switch_to = (name) => button(name, async () => {
    await call('POST', `${here}/${name.toLowerCase()}`).catch((e) => fill(said, text(e.message)));
    page.refresh();
  });
  fill(page.place, el('p.back', el('a', {href: '#/rules'}, 'Rules and queues')), el('h1', text(id)), now,
    switches, said, letters);
  await page.keep_fresh(async () => {
    const [known, own, kept] = await Promise.all([load_rules(), has('cluster') && find(here),
      find(`${here}/dead-letters`, {max})]);
    const r = known.rules?.find((one) => one.id === id), all = kept?.deadLetters ?? [];
    fill(switches, r?.source === 'api' && may('POST /api/v1/rules/{id}/pause')
      && [switch_to(r.state === 'paused' ? 'Resume' : 'Pause'),
        button('Edit', () => { location.hash = `#/edit-rule/${encodeURIComponent(id)}`; }),
        button('Remove rule', remove_rule)],
    r?.connector && may('POST /api/v1/connectors/{name}/test') && button('Test connector', () => test_connector(said, r.connector)));
    if (!r) {
      fill(letters);
      return fill(now, no_such_rule());
    }
    draw_rule(now, r, known);
    const total = (has('cluster') ? own : r)?.deadLettersKept ?? 0, elsewhere = r.deadLettersKept - total;
    fill(letters, el('h2', 'Dead letters'),
      elsewhere > 0 && el('p.hint', `Other nodes hold ${count(elsewhere, 'dead letter')}. Open their consoles to manage those.`),
      all.length ? [all.length < total && el('p.hint', `The oldest ${number(all.length)} of ${number(total)}.`), el('div.buttons',
        may(`POST ${letters_route}/retry`) && button('Retry all', retry, 'first'),
        may(`DELETE ${letters_route}`) && button('Delete all', ask_and_remove),
        all.length === max && max < Math.min(total, letters_max) && button('Show more', show_more)),
      letter_table(all, r.type === 'inbound')] : !(elsewhere > 0) && el('p.hint', 'None.'));
  });
}
