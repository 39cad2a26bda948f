// What one client sends and receives, while somebody looks.

import {call, call_if_exists, find} from './api.js';
import {button, el, failure, fill, is_repeated_click, text} from './dom.js';
import {bytes, count, time} from './format.js';

const rows_max = 200, payload_bytes_max = 80;

function row(e) {
  const way = {in: 'sent', out: 'received'}[e.what] ?? e.what;
  return el('tr', [time(e.atMs), way, e.packet, text(e.topic),
    [e.payload, e.reason, e.detail, !e.payload && e.bytes && bytes(e.bytes)].filter(Boolean)
      .map((part, i) => [i > 0 && ', ', text(part)])].map((cell) => el('td', cell)));
}

export function watch(page, place, id) {
  const rows = el('tbody'), said = el('p.hint', {role: 'status'});
  let trace;
  const toggle = button('', (event) => !is_repeated_click(event) && (trace ? end() : begin().catch(fail)));
  const draw = () => fill(toggle, trace ? 'Stop trace' : 'Start trace');
  const end = () => {
    if (trace) call_if_exists('DELETE', `/api/v1/traces/${trace}`).catch(() => {});
    trace = undefined;
    draw();
  };
  const begin = async () => {
    trace = (await call('POST', '/api/v1/traces', {clientId: id, durationS: 600, payloadBytes: payload_bytes_max})).id;
    if (page.over) return end();
    draw();
    follow(trace).catch(fail);
  };
  const follow = async (mine) => {
    for (let after = 0, lost = 0; trace === mine;) {
      const more = await find(`/api/v1/traces/${mine}/events`, {after, max: 100, wait: '5s'});
      if (trace !== mine) return;
      if (!more) return end();
      after = more.next;
      lost += more.lost;
      rows.prepend(...(more.events ?? []).map(row).reverse());
      while (rows.children.length > rows_max) rows.lastChild.remove();
      fill(said, rows.firstChild ? `The newest first, with at most ${payload_bytes_max} bytes of a payload.` : 'No packets so far.',
        lost > 0 && ` The trace has missed ${count(lost, 'event')}.`, more.over && ' It has ended.');
      if (more.over) return end();
    }
  };
  const fail = (e) => { end(); fill(said, failure(e)); };
  page.on_leave(end);
  draw();
  fill(place, el('h2', 'Packet trace'), toggle, said, el('div.scroll.packets', el('table', rows)));
}
