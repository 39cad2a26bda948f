// The timelines of a client and of a message, and a client's queue.

import {get, has, path} from './api.js';
import {button, el, failure, field, fill, no_response, table, text} from './dom.js';
import {bytes, count, number, time} from './format.js';
import {client_link, message_link, message_path} from './links.js';
import {back_link} from './search.js';

const events_max = 50;

export const why = (reason) => (reason === 'success' ? '' : (reason ?? '').replace(/^\w+$/, (code) => code.replaceAll('_', ' ')));
const title = (name) => why(name).replace(/^./, (first) => first.toUpperCase());
export const is_loss = (e) => /drop|expired|unconfirmed|rejected|invalid/.test(e.what);
export const outcome = (what, label = title(what)) => el(is_loss({what}) || what === 'refused' ? 'span.bad' : 'span', label);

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

// A crash records no disconnect, so the last event of an offline client may be its connect.
export async function last_seen(route, at_ms) {
  const {events} = await get(route, {sinceMs: at_ms});
  const has_ended = events.findLast((e) => e.what === 'connected' || e.what === 'disconnected')?.what === 'disconnected';
  return el('p', has_ended ? `Last seen: ${time(at_ms)}, at its last recorded disconnect.`
    : `Last seen: unknown. It connected at ${time(at_ms)}, and the end of that connection is not recorded, as after a crash of its node.`);
}

export async function message(page, id) {
  const events = el('section');
  fill(page.place, back_link('Clients', 'clients'), el('h1', 'Message ', text(id)), events);
  await page.keep_fresh(timeline(page, events, path`/api/v1/messages/${id}/events`, false));
}

export function message_search() {
  const id = field('Message or command ID', {type: 'search', required: true});
  const submit = (event) => { event.preventDefault(); location.hash = message_path(id.input.value.trim()); };
  return el('section', el('h2', 'Find a message'), el('form.fields', {onsubmit: submit}, id.parts, el('button', 'Find')));
}

export function draw_queue(place, queue) {
  if (queue instanceof Error) return fill(place, el('h2', 'Queue'), el('p', failure(queue)));
  if (!queue?.messages?.length) return fill(place);  // a command counts as in flight, but is not listed
  const more = queue.total - queue.messages.length;
  fill(place, el('h2', 'Queue'), table('', ['State', 'Topic', 'QoS', 'Payload', 'Expires', 'Message'],
    queue.messages.map((m) => [m.inFlight ? 'In flight' : 'Queued', text(m.topic), m.qos, bytes(m.payloadBytes),
      m.expiresMs ? time(m.expiresMs) : 'never', m.messageId && message_link(m.messageId)])),
  more > 0 && el('p.hint', `And ${number(more)} more.`));
}
