// Rules and queues, and the messages that a rule could not hand on.

import {call, find, get, may, path} from './api.js';
import {button, el, facts, fill, sure, table, text} from './dom.js';
import {bytes, count, duration, number, rate, time} from './format.js';

const rule_link = (id) => el('a', {href: `#/rules/${encodeURIComponent(id)}`}, text(id));
const state = (r) => el(r.state === 'running' ? 'span.state.good'
  : ['paused', 'standby'].includes(r.state) ? 'span.state' : 'span.state.bad', r.state);
const dead = (n) => (n ? el('span.bad', number(n)) : '0');

function draw_rules(place, all) {
  fill(place, el('h2', 'Rules'), all.length
    ? table('', ['Rule', 'State', 'Rate', 'Waiting', 'Dead letters', 'From', 'To'], all.map((r) => {
      const [from, to] = r.type === 'inbound' ? [r.queue, r.topic] : [r.topic || 'status', r.queue];
      return [rule_link(r.id), state(r), rate(r.rate), number(r.lag), dead(r.deadLettersKept),
        text(from), text(to)];
    }))
    : el('p.hint', 'The node has no rules.'));
}

function draw_queues(place, all) {
  if (!all) return;
  const groups = (q) => (q.groups ?? []).map((g) => el('div', text(g.group), ': ',
    count(g.lag, 'message'), ' behind', g.idleS > 60 && `, silent for ${duration(g.idleS)}`));
  fill(place, el('h2', 'Queues in this node'), all.length
    ? table('', ['Queue', 'Messages', 'Size', 'Consumer groups'], all.map((q) => [text(q.topic),
      number(q.messages), bytes(q.bytes), q.groups?.length ? groups(q) : 'none']))
    : el('p.hint', 'None yet.'));
}

export async function rules(page) {
  const [all, queues] = [el('section'), el('section')];
  fill(page.place, el('h1', 'Rules and queues'), all, queues);
  await page.keep_fresh(async () => {
    // A node without a queue of its own answers 404, one that uses RocketMQ 409.
    const [known, stored] = await Promise.all([get('/api/v1/rules'),
      get('/api/v1/queues').catch((e) => { if (e.status !== 404 && e.status !== 409) throw e; })]);
    draw_rules(all, known.rules ?? []);
    draw_queues(queues, stored && (stored.queues ?? []));
  });
}

function draw_rule(place, r) {
  fill(place, r.lastError && el('p.verdict.bad', text(r.lastError), ` (${time(r.lastErrorMs)})`),
    facts([['State', state(r)], ['Topic', text(r.topic)], ['Queue', text(r.queue)],
      ['Taken', count(r.taken, 'message')], ['Handed on', `${number(r.sent)}, now ${rate(r.rate)}`],
      ['Waiting', r.lag ? `${number(r.lag)}, the oldest for ${duration(r.oldestMs / 1000)}` : '0'],
      ['Expired', number(r.expired)], ['Dead letters', dead(r.deadLettersKept)]]));
}

const body = (d) => (d.body === undefined ? el('span.hint', 'not text') : text(d.body.slice(0, 200)));

export async function rule(page, id) {
  const here = path`/api/v1/rules/${id}`, letters_route = '/api/v1/rules/{id}/dead-letters';
  const [now, letters, said] = [el('section'), el('section'), el('p', {role: 'status'})];
  const act = (send, done) => async () => {
    fill(said, 'One moment.');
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
  }, 'tried again');
  const remove = act(async () => (await call('DELETE', `${here}/dead-letters`)).count, 'deleted');
  const ask_and_remove = async () => {
    if (await sure(`Delete all dead letters of ${id}?`, 'Delete')) await remove();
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
      && switch_to(known.state === 'paused' ? 'Resume' : 'Pause'));
    fill(letters, el('h2', 'Dead letters'), all.length ? [el('div.buttons',
      may(`POST ${letters_route}/retry`) && button('Try all again', retry, 'first'),
      may(`DELETE ${letters_route}`) && button('Delete all', ask_and_remove)),
    table('', ['Time', 'Why', 'Topic', 'Client or message ID', 'Message'], all.map((d) => [time(d.timeMs),
      text(d.reason), text(d.topic), text(d.clientId), body(d)]))]
      : el('p.hint', 'None.'));
  });
}
