// Connects as a device would, with its password and its rights: subscribe, publish, see what comes.

import {get} from './api.js';
import {button, choice, el, field, fill, table, text, values} from './dom.js';
import {time} from './format.js';
import {connect} from './mqtt.js';
import {as_message, message_dialog, preview} from './payload.js';

const lines_max = 100;
const meanings = {0: 'done', 1: 'done, QoS 1', 2: 'done, QoS 2', unconfirmed: 'sent; QoS 0 has no acknowledgement',
  0x10: 'done, no subscribers', 0x86: 'wrong user name or password',
  0x87: 'not authorized', 0x8a: 'banned', 0x8e: 'session taken over', 0x97: 'quota exceeded'};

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
  let client, drawing;
  const draw = () => {
    drawing = null;
    fill(seen, table('Latest messages', ['Time', 'Topic', 'QoS', 'Message', ''], lines.map(([at, topic, qos, m], i) => [
      time(at), text(topic), qos, preview(m), button('View', () => message_dialog(m, [['Topic', topic]]), 'small', `View message ${i + 1}`)])));
  };
  const on = {
    answer(what, code) {
      if (what === 'connect') acts.hidden = code !== 0;
      fill(said, text(what), `: ${meanings[code] ?? `code 0x${code.toString(16)}`}.`);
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
  const open = (url, id, user, password) => {
    close();
    try {
      client = connect(url, {id, user, password}, on);
    } catch (e) {
      fill(said, text(e.message));
    }
  };
  const acts = el('div', {hidden: true}, button('Disconnect', () => close('Disconnected.')),
    form('Subscribe', [field('Filter', {required: true}), choice('Maximum QoS', [0, 1, 2])],
      (filter, qos) => client.subscribe(filter, Number(qos))),
    form('Publish', [field('Topic', {required: true}), field('Message', {'data-exact': true}), choice('QoS', [0, 1, 2], 1), field('Retain', {type: 'checkbox'})],
      (topic, payload, qos, retain) => client.publish(topic, payload, Number(qos), retain)));
  page.on_leave(() => client?.close());
  fill(page.place, el('h1', 'MQTT client'),
    el('p.hint', 'Using the client ID of a device ends its session. Leave it empty to have one assigned.'),
    form('Connect', [field('Address', {value: address}), field('Client ID'), field('User name'),
      field('Password', {type: 'password'})], open), acts, said, seen);
}
