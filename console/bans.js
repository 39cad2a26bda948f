// The bans of client IDs, users and addresses.

import {call, call_if_exists, get, may, path} from './api.js';
import {button, choice, el, failure, field, fill, form_dialog, say, text} from './dom.js';
import {duration} from './format.js';
import {paged_list, search_field} from './list.js';

const kinds = {clientId: 'client ID', userName: 'user', address: 'IP address or network'};
const durations = [[600, '10 minutes'], [3600, '1 hour'], [86400, '1 day'], [604800, '7 days'], [2592000, '30 days'], [0, 'permanent']];

// `done` gets a sentence about the new ban.
export const ban_button = (name, kind, value, done) => may('POST /api/v1/bans') && button(name, () => form_dialog(
  'Ban', 'Matching clients are disconnected, and refused on all nodes. A session that ends with its connection loses its messages.', {
    kind: choice('Kind', Object.entries(kinds), kind), value: field('Name or address', {value, required: true}),
    seconds: choice('Duration', durations, 3600), reason: field('Reason', {placeholder: 'MQTT 5 clients receive it'}),
  }, 'Ban', async (v) => {
    await call('POST', '/api/v1/bans', {[v.kind]: v.value, durationS: Number(v.seconds), reason: v.reason});
    done([text(v.value), v.seconds > 0 ? ` is banned for ${duration(v.seconds)}.` : ' is banned permanently.']);
  }));

export async function bans(page, place) {
  const said = el('p', {role: 'status'});
  const done = (words) => { say(said, words); list.reload(); };
  const row = (b) => {
    const kind = Object.keys(kinds).find((one) => b[one] !== undefined);
    const lift = () => call_if_exists('DELETE', path`/api/v1/bans/${kind}/${b[kind]}`)
      .then((was) => done(['The ban of ', text(b[kind]), was ? ' is lifted.' : ' had already ended.']), (e) => done(failure(e)));
    return [text(b[kind]), kinds[kind], text(b.reason), text(b.by || b.source), b.untilMs ? duration(b.durationS) : 'permanent',
      may('DELETE /api/v1/bans/{kind}/{value}') && b.source !== 'config' && button('Lift', lift, 'small', `Lift the ban of ${b[kind]}`)];
  };
  const list = paged_list(page, {fields: {contains: search_field('Name, address or reason contains')},
    load: (query) => get('/api/v1/bans', query), items: 'bans', empty: 'No bans.',
    columns: ['Banned', 'Kind', 'Reason', 'By', 'Remaining', ''], row});
  fill(place, el('div.title', el('h2', 'Bans'), ban_button('Add ban', 'clientId', '', done)), said, list.place);
  await page.keep_fresh(list.refresh);
}
