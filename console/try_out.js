// Connects as a device would, with its password and its rights: subscribe, publish, see what comes.

import {find, get, has, may, path} from './api.js';
import {button, choice, el, field, fill, sure, table, text, values} from './dom.js';
import {count, time} from './format.js';
import {session_losses} from './losses.js';
import {connect} from './mqtt.js';
import {as_message, message_dialog, preview} from './payload.js';

const lines_max = 100;
const meanings = {0: 'done', 1: 'done, QoS 1', 2: 'done, QoS 2', unconfirmed: 'sent; QoS 0 has no acknowledgement',
  0x10: 'done, no subscribers', 0x11: 'there was no such subscription'};
// The reason codes of MQTT 5, from 0x80 on.
const errors = ['unspecified error', 'malformed packet', 'protocol error', 'implementation-specific error', 'unsupported protocol version',
  'client ID not valid', 'wrong user name or password', 'not authorized', 'server unavailable', 'server busy', 'banned',
  'server shutting down', 'bad authentication method', 'keep-alive timeout', 'session taken over', 'topic filter invalid',
  'topic name invalid', 'packet identifier in use', 'packet identifier not found', 'receive maximum exceeded', 'topic alias invalid',
  'packet too large', 'message rate too high', 'quota exceeded', 'administrative action', 'payload format invalid',
  'retain not supported', 'QoS not supported', 'use another server', 'server moved', 'shared subscriptions not supported',
  'connection rate exceeded', 'maximum connect time', 'subscription identifiers not supported', 'wildcard subscriptions not supported'];
const meaning = (code) => meanings[code] ?? `${errors[code - 0x80] ?? 'unknown reason'} (0x${code.toString(16).toUpperCase()})`;

// What a device loses if this page connects with its client ID. Empty: nothing.
async function takeover_losses(id) {
  const here = path`/api/v1/clients/${id}`;
  const [session, open] = await Promise.all([find(here),
    has('commands') && may('GET /api/v1/commands') && get(`${here}/commands`, {open: true, max: 1000})]);
  return [...session ? (await session_losses([session])).lines : [], open.commands?.length > 0
    && `${count(open.commands.length, 'open command')}: this page can acknowledge a command, which the device then never gets`].filter(Boolean);
}

async function may_take_over(id) {
  const losses = takeover_losses(id);
  return await losses.then((lines) => !lines.length, () => false)
    || sure(`Connect as ${id}? This page takes the place of that client, and disconnects it.`, 'Take over', {losses: () => losses});
}

function form(name, fields, action) {
  const submit = (event) => { event.preventDefault(); action(...Object.values(values(fields))); };
  return el('form.fields', {onsubmit: submit}, fields.map((f) => f.parts), el('button', name));
}

async function first_address() {
  const all = (await get('/api/v1/listeners')).listeners ?? [];
  const found = all.find((l) => l.transport === 'websocket' && location.protocol === 'http:')
    ?? all.find((l) => l.transport === 'websocket_tls');
  return found && `${found.transport === 'websocket' ? 'ws' : 'wss'}://${location.hostname}:`
    + `${found.address.split(':').at(-1)}${found.path}`;
}

export async function try_out(page) {
  const address = await first_address();
  if (!address) return fill(page.place, el('h1', 'MQTT client'), el('p.hint',
    'This page needs a listener with the transport websocket, or websocket_tls if this page uses HTTPS.'));
  const said = el('p', {role: 'status'}), seen = el('section'), lines = [];
  let client, client_id, drawing;
  const draw = () => {
    drawing = null;
    fill(seen, table('Latest messages', ['Time', 'Topic', 'QoS', 'Message', ''], lines.map(([at, topic, qos, m], i) => [
      time(at), text(topic), qos, preview(m), button('View', () => message_dialog(m, [['Topic', topic]]), 'small', `View message ${i + 1}`)])));
  };
  const on = {
    answer(what, code) {
      if (what === 'connect') acts.hidden = code !== 0;
      fill(said, text(what), `: ${meaning(code)}.`);
    },
    message({topic, qos, retained, payload}) {
      lines.unshift([Date.now(), retained ? `${topic} (retained)` : topic, qos, as_message(payload)]);
      lines.splice(lines_max);
      drawing ??= setTimeout(draw, 200);
    },
    closed() {
      acts.hidden = true;
      said.append(said.firstChild ? ' The connection has ended.' : 'No connection could be made to this address.');
    },
  };
  const close = (words) => {
    client?.close();
    acts.hidden = true;
    fill(said, words);
  };
  const open = async (url, id, user, password) => {
    const is_own = id === client_id && !acts.hidden;
    if (id && !is_own && !await may_take_over(id) || page.over) return;
    close();
    client_id = id;
    try {
      client = connect(url, {id, user, password}, on);
    } catch (e) {
      fill(said, text(e.message));
    }
  };
  const acts = el('div', {hidden: true}, button('Disconnect', () => close('Disconnected.')),
    form('Subscribe', [field('Filter', {required: true}), choice('Maximum QoS', [0, 1, 2])],
      (filter, qos) => client.subscribe(filter, Number(qos))),
    form('Unsubscribe', [field('Subscribed filter', {required: true})], (filter) => client.unsubscribe(filter)),
    form('Publish', [field('Topic', {required: true}), field('Message', {'data-exact': true}), choice('QoS', [0, 1, 2], 1), field('Retain', {type: 'checkbox'})],
      (topic, payload, qos, retain) => client.publish(topic, payload, Number(qos), retain)));
  page.on_leave(() => client?.close());
  fill(page.place, el('h1', 'MQTT client'),
    el('p.hint', 'Using the client ID of a device ends its session. Leave it empty to have one assigned.'),
    form('Connect', [field('Address', {value: address}), field('Client ID'), field('User name'),
      field('Password', {type: 'password'})], open), acts, said, seen);
}
