// Rules and queues, and the messages that a rule could not deliver.

import {call, find, get, has, may, path} from './api.js';
import {button, el, facts, fill, sure, table, text} from './dom.js';
import {bytes, count, duration, number, rate, time} from './format.js';
import {may_edit} from './rule_editor.js';

export const rule_link = (id) => el('a', {href: `#/rules/${encodeURIComponent(id)}`}, text(id));
const state = (r) => el(r.state === 'running' ? 'span.state.good'
  : ['paused', 'standby'].includes(r.state) ? 'span.state' : 'span.state.bad', r.state);
const selection = (r) => r.topic || r.topics?.join(', ') || `clients ${r.clients?.join(', ') || r.group}`;
const target = (r) => [r.connector, r.queue].filter(Boolean).join(': ');
const dead = (n) => (n ? el('span.bad', number(n)) : '0');

function draw_rules(place, all) {
  fill(place, el('div.title', el('h2', 'Rules'),
    may_edit() && has('catalog') && el('a', {href: '#/edit-rule'}, 'New rule')), all.length
    ? table('', ['Rule', 'State', 'Rate', 'Backlog', 'Dead letters', 'Source', 'Destination'], all.map((r) => {
      const [from, to] = r.type === 'inbound' ? [target(r), r.topic] : [r.type ? selection(r) : '', target(r)];
      return [rule_link(r.id), state(r), rate(r.rate), number(r.lag), dead(r.deadLettersKept),
        text(from), text(to)];
    }))
    : el('p.hint', 'The node has no rules.'));
}

function draw_queues(place, all) {
  if (!all) return;
  const groups = (q) => (q.groups ?? []).map((g) => el('div', text(g.group), ': ',
    count(g.lag, 'message'), ' behind', g.idleS > 60 && `, idle for ${duration(g.idleS)}`));
  fill(place, el('h2', 'Embedded queues'), all.length
    ? table('', ['Queue', 'Messages', 'Size', 'Consumer groups'], all.map((q) => [text(q.topic),
      number(q.messages), bytes(q.bytes), q.groups?.length ? groups(q)
        : q.messages ? el('span.bad', 'No consumer: messages accumulate') : 'none']))
    : el('p.hint', 'None yet.'));
}

export async function rules(page) {
  const [all, queues] = [el('section'), el('section')];
  fill(page.place, el('h1', 'Rules and queues'), all, queues);
  await page.keep_fresh(async () => {
    const [known, stored] = await Promise.all([get('/api/v1/rules'),
      has('embedded_queue') && get('/api/v1/queues')]);
    draw_rules(all, known.rules ?? []);
    draw_queues(queues, stored && (stored.queues ?? []));
  });
}

function draw_rule(place, r) {
  fill(place, r.lastError && el('p.verdict.bad', text(r.lastError), ` (${time(r.lastErrorMs)})`),
    facts([['State', state(r)], ['Selects', r.type ? text(selection(r)) : ''], ['Backend', text(target(r))],
      ['Accepted', count(r.taken, 'message')], ['Delivered', `${number(r.sent)}, now ${rate(r.rate)}`],
      ['Backlog', r.lag ? `${number(r.lag)}, the oldest for ${duration(r.oldestMs / 1000)}` : '0'],
      ['Expired', number(r.expired)], ['Dead letters', dead(r.deadLettersKept)]]));
}

const body = (d) => (d.body === undefined ? el('span.hint', 'binary') : text(d.body.slice(0, 200)));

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
    if (!await sure(`Remove the rule ${id} from all nodes? Its backlog is still delivered.`, 'Remove')) return;
    await call('DELETE', here);
    location.hash = '#/rules';
  };
  const switches = el('div.buttons');
  const switch_to = (name) => button(name, async () => {
    await call('POST', `${here}/${name.toLowerCase()}`).catch((e) => fill(said, text(e.message)));
    page.refresh();
  });
  fill(page.place, el('p.back', el('a', {href: '#/rules'}, 'Rules and queues')), el('h1', text(id)), now,
    switches, said, letters);
  await page.keep_fresh(async () => {
    const [known, kept] = await Promise.all([get(here), find(`${here}/dead-letters`, {max: 50})]);
    const all = kept?.deadLetters ?? [];
    draw_rule(now, known);
    fill(switches, known.source === 'api' && may('POST /api/v1/rules/{id}/pause')
      && [switch_to(known.state === 'paused' ? 'Resume' : 'Pause'),
        button('Edit', () => { location.hash = `#/edit-rule/${encodeURIComponent(id)}`; }),
        button('Remove rule', remove_rule)]);
    fill(letters, el('h2', 'Dead letters'), all.length ? [el('div.buttons',
      may(`POST ${letters_route}/retry`) && button('Retry all', retry, 'first'),
      may(`DELETE ${letters_route}`) && button('Delete all', ask_and_remove)),
    table('', ['Time', 'Reason', 'Topic', 'Client or message ID', 'Payload'], all.map((d) => [time(d.timeMs),
      text(d.reason), text(d.topic), text(d.clientId), body(d)]))]
      : el('p.hint', 'None.'));
  });
}
