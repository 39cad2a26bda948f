// The timelines of a client and of a message, and a client's commands and queue.

import {get, has, may, path} from './api.js';
import {client_link} from './clients.js';
import {button, el, field, fill, no_response, table, text} from './dom.js';
import {bytes, count, number, time} from './format.js';

const events_max = 50, commands_max = 10, command_pages_max = 10;

export const why = (reason) => (reason === 'success' ? '' : (reason ?? '').replaceAll('_', ' '));
const title = (name) => why(name).replace(/^./, (first) => first.toUpperCase());
export const is_loss = (e) => /drop|expired|unconfirmed|rejected/.test(e.what);
const outcome = (what, label = title(what)) => el(is_loss({what}) || what === 'refused' ? 'span.bad' : 'span', label);

const message_path = (id) => `#/messages/${encodeURIComponent(id)}`;
const message_link = (id) => (has('history') ? el('a', {href: message_path(id)}, text(id)) : text(id));

const explained = new Map([['backend', 'by a backend'], ['client', 'by the client'], ['command', 'as a command'],
  ['predates_connection', 'published before this connection']]);
const reason_of = (e) => explained.get(e.reason) ?? why(e.reason);

const client_events = (events) => table('', ['Time', 'Event', 'Details', 'Node'], events.map((e) => [time(e.atMs),
  outcome(e.what, e.count && `${count(e.count, 'message')} dropped`),
  e.messageId ? [e.reason && [text(reason_of(e)), ': '], message_link(e.messageId), ' on ', text(e.topic)]
    : text([why(e.reason), e.detail].filter(Boolean).join(': ')), text(e.node)]));

const message_events = (events) => table('', ['Time', 'Event', 'Details', 'Client', 'Topic', 'Node'],
  events.map((e) => [time(e.atMs), outcome(e.what), text(reason_of(e)), e.clientId && client_link(e.clientId),
    text(e.topic), text(e.node)]));

// Returns the function that loads and draws the present page, with the latest event first.
export function timeline(page, place, route, of_client) {
  const pages = [];  // the cursors that lead to the present page
  const can_filter = of_client && has('history');
  let messages = can_filter, latest = 0;
  const change = (name, action) => button(name, () => { action(); page.refresh(); });
  const nothing = !of_client ? 'No events. Only commands and the messages of history.topics are recorded.'
    : has('history') ? 'No events in the history.' : 'No events since the nodes started.';
  return async () => {
    const mine = ++latest;
    const said = await get(route, {max: events_max, from: pages.at(-1), messages: messages || undefined});
    if (mine !== latest) return said;
    const events = said.events.toReversed();
    fill(place, el('h2', 'Events'), no_response('Events', said.notHeard),
      events.length ? (of_client ? client_events : message_events)(events) : el('p.hint', nothing),
      el('div.buttons', pages.length > 0 && change('Newer events', () => pages.pop()),
        said.next && change('Older events', () => pages.push(said.next)),
        can_filter && change(messages ? 'Hide messages' : 'Show messages',
          () => { messages = !messages; pages.length = 0; })));
    return said;
  };
}

export async function message(page, id) {
  const events = el('section');
  fill(page.place, el('p.back', el('a', {href: '#/clients'}, 'Clients')), el('h1', 'Message ', text(id)), events);
  await page.keep_fresh(timeline(page, events, path`/api/v1/messages/${id}/events`, false));
}

export function message_search() {
  const id = field('Message or command ID', {type: 'search', required: true});
  const submit = (event) => { event.preventDefault(); location.hash = message_path(id.input.value.trim()); };
  return el('section', el('h2', 'Find a message'), el('form.fields', {onsubmit: submit}, id.parts, el('button', 'Find')));
}

// Returns the function that loads and draws the open commands and the latest final ones.
export function client_commands(place, route) {
  if (!has('commands') || !may('GET /api/v1/clients/{id}/commands')) return () => {};
  let start;  // the API lists the oldest first, so each refresh begins with the last two pages
  const load_final = async () => {
    let found = [], from = start;
    for (let n = 0; n < command_pages_max && from !== ''; ++n) {
      const answer = await get(route, {open: false, max: 200, from});
      found = found.concat(answer.commands).slice(-commands_max);
      if (answer.next) start = from;
      from = answer.next;
    }
    return found;
  };
  const draw = async () => {
    const open = (await get(route, {open: true})).commands;
    const by_id = new Map([...open, ...await load_final()].map((c) => [c.commandId, c]));
    const all = [...by_id.values()].sort((a, b) => b.createdMs - a.createdMs);
    return all.length ? table('', ['Submitted', 'Command', 'Topic', 'State', 'Attempts', 'Finished or deadline'],
      all.map((c) => [time(c.createdMs), message_link(c.commandId), text(c.topic),
        [outcome(c.state), c.reason && [': ', text(why(c.reason))]], number(c.attempts),
        time(c.finishedMs || c.expiresMs)])) : el('p.hint', 'None.');
  };
  return async () => fill(place, el('h2', 'Latest commands'), await draw().catch((e) => el('p.bad', text(e.message))));
}

export function draw_queue(place, queue) {
  if (!queue) return fill(place);
  const more = queue.total - queue.messages.length;
  fill(place, el('h2', 'Queue'), table('', ['State', 'Topic', 'QoS', 'Payload', 'Expires', 'Message'],
    queue.messages.map((m) => [m.inFlight ? 'In flight' : 'Queued', text(m.topic), m.qos, bytes(m.payloadBytes),
      m.expiresMs ? time(m.expiresMs) : 'never', m.messageId && message_link(m.messageId)])),
  more > 0 && el('p.hint', `And ${number(more)} more.`));
}
