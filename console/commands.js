// Commands: the list across clients, those of one client, sending and cancelling.

import {call, get, has, may, path, Refusal} from './api.js';
import {button, choice, el, failure, field, fill, form_dialog, labeled, say, sure, table, text} from './dom.js';
import {number, time} from './format.js';
import {outcome, why} from './history.js';
import {client_link, message_link} from './links.js';
import {exact_field, paged_list} from './list.js';
import {message_dialog} from './payload.js';

const commands_max = 10, command_pages_max = 10, follow_ms = 1000;
const states = ['queued', 'sent', 'awaiting_reply', 'acknowledged', 'replied', 'rejected', 'unconfirmed', 'expired',
  'cancelled', 'replaced', 'dropped'];

const command_route = '/api/v1/clients/{id}/commands/{commandId}';
const available = () => has('commands') && may('GET /api/v1/commands');
const path_of = (c) => path`/api/v1/clients/${c.clientId}/commands/${c.commandId}`;
const state_of = (c) => [outcome(c.state), c.reason && [': ', text(why(c.reason))]];
const name_of = (c) => ['Command ', text(c.commandId), ' for ', client_link(c.clientId)];

// crypto.randomUUID() needs HTTPS.
const random_id = () => Array.from(crypto.getRandomValues(new Uint8Array(8)), (b) => b.toString(16).padStart(2, '0')).join('');

const progress_of = (c) => [name_of(c), c.final ? ' has ended. ' : ' is submitted. ', state_of(c), '.'];

// Reports each change of the command, until it ends or the page shows something else. A long poll
// would report only the final state.
async function follow(c, done) {
  const line = el('span');
  const show = (...more) => fill(line, progress_of(c), ' ', action(c, done), more);
  done(line);
  show();
  while (!c.final) {
    await new Promise((resume) => { setTimeout(resume, follow_ms); });
    if (!line.isConnected) return;
    if (document.hidden) continue;
    try {
      const before = c.state;
      c = await get(path_of(c));
      show();
      if (c.state !== before && line.isConnected) done();
    } catch (e) {
      if (!(e instanceof Refusal) || e.status === 401) throw e;
      show(' ', failure(e));
      if (e.status === 403 || e.status === 404) return;
    }
  }
}

// The form has its command ID from the start, so sending it again after an error is safe.
function send_dialog(client_id, done) {
  const optional = (label, more) => field(label, {placeholder: 'optional', ...more});
  form_dialog('Send a command', ['For many clients, use ', el('code', 'dunlin commands send --clients FILE'), '.'], {
    clientId: field('Client ID', {value: client_id, required: true}), topic: field('Topic', {required: true}),
    payload: labeled('Payload', el('textarea', {rows: 3, spellcheck: 'false'})),
    commandId: field('Command ID', {value: random_id(), required: true}),
    requires: choice('The client must have', [['session', 'a session'], ['connection', 'a connection'], 'nothing']),
    expiryS: optional('Expiry in seconds', {type: 'number', min: 1}),
    attemptsMax: optional('Maximum attempts', {type: 'number', min: 1}),
    responseTopic: optional('Response topic'), key: optional('Replacement key'), user: optional('Only for the user'),
  }, 'Send', async ({clientId, commandId, payload, expiryS, attemptsMax, ...texts}) => {
    const given = Object.entries({...texts, expiryS: Number(expiryS), attemptsMax: Number(attemptsMax)}).filter(([, v]) => v);
    const c = await call('PUT', path_of({clientId, commandId}), {payload, ...Object.fromEntries(given)});
    follow(c, done);
  }, {wide: true});
}

// Here and below, `done` gets a sentence about the result, or nothing if it should only refresh.
export const send_button = (client_id, done) => available() && may(`PUT ${command_route}`)
  && button('Send command', () => send_dialog(client_id, done));

async function cancel(c) {
  const now = await call('DELETE', path_of(c));
  return [name_of(c), now.final ? ' is cancelled.' : ' is withdrawn. It will not be sent again, but the client may have it.'];
}

function action(c, done) {
  const which = `${c.commandId} for ${c.clientId}`;
  if (c.reply) {
    const reply = {body: c.reply.payload, bodyBase64: c.reply.payloadBase64, properties: c.reply.properties};
    return button('Show reply', () => message_dialog(reply, [['Reply to', c.commandId], ['Content type', c.reply.contentType],
      ['Truncated', c.reply.truncated ? 'yes' : '']]), 'small', `Show reply to ${which}`);
  }
  return ['queued', 'sent'].includes(c.state) && may(`DELETE ${command_route}`) && button('Cancel', async () => {
    if (await sure(`Cancel the command ${which}?`, 'Cancel command', {decline: 'Keep it'})) done(await cancel(c).catch(failure));
  }, 'small', `Cancel ${which}`);
}

const columns = ['Submitted', 'Command', 'Topic', 'State', 'Attempts', 'Finished or deadline', ''];
const row = (c, done) => [time(c.createdMs), message_link(c.commandId), text(c.topic), state_of(c), number(c.attempts),
  time(c.finishedMs || c.expiresMs), action(c, done)];

export async function commands(page) {
  if (!has('commands'))
    return fill(page.place, el('h1', 'Commands'), el('p.hint', 'Commands are disabled. Set commands.enabled: true, and restart the node.'));
  const said = el('p', {role: 'status'});
  const done = (words) => { if (words) say(said, words); list.reload(); };
  const fields = {commandId: exact_field('Command ID'),
    state: choice('State', [['', 'all'], ['open', 'all open states'], ...states.map((s) => [s, why(s)])])};
  const list = paged_list(page, {fields, items: 'commands', empty: 'No command matches.',
    load: ({state, ...query}) => get('/api/v1/commands', {...query, ...(state === 'open' ? {open: true} : {state})}),
    columns: ['Client ID', ...columns], row: (c) => [client_link(c.clientId), ...row(c, done)]});
  fill(page.place, el('div.title', el('h1', 'Commands'), send_button('', done)), said, list.place);
  await page.keep_fresh(list.refresh);
}

// Returns the function that loads and draws the open commands and the latest final ones.
export function client_commands(place, route, done) {
  if (!available()) return () => {};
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
    return all.length ? table('', columns, all.map((c) => row(c, done))) : el('p.hint', 'None.');
  };
  return async () => fill(place, el('h2', 'Latest commands'), await draw().catch((e) => el('p.bad', text(e.message))));
}
