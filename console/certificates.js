// Server certificates of the listeners, and the registry of CAs and device certificates.

import {call, get, has, may, path} from './api.js';
import {button, el, fill, sure, table, text} from './dom.js';
import {duration, number, time} from './format.js';

const day_ms = 86400000, warning_days = 30, rows_max = 50;

export function expiry(at_ms) {
  if (!at_ms) return '–';
  const left_ms = at_ms - Date.now();
  return el(left_ms < warning_days * day_ms ? 'span.bad' : 'span', time(at_ms),
    left_ms > 0 ? ` (in ${duration(left_ms / 1000)})` : ' (expired)');
}

const state = (blocked, name) => el(blocked ? 'span.state.bad' : 'span.state.good', blocked ? name : 'active');

function draw_servers(place, listeners) {
  const all = listeners.filter((l) => l.certificateExpiresMs);
  fill(place, el('h2', 'Server certificates of this node'), all.length
    ? table('', ['Listener', 'Address', 'Expires'],
      all.map((l) => [text(l.name), text(l.address), expiry(l.certificateExpiresMs)]))
    : el('p.hint', 'No listener uses TLS.'));
}

function draw_authorities(place, all, change) {
  const toggle = (ca) => (ca.suspended ? change('Resume', ca.name, path`/api/v1/authorities/${ca.id}/resume`)
    : change('Suspend', ca.name, path`/api/v1/authorities/${ca.id}/suspend`,
      `Suspend the CA ${ca.name}? All its devices are disconnected.`));
  fill(place, el('h2', 'Certificate authorities'), all.length
    ? table('', ['Name', 'Subject', 'Devices', 'Expires', 'State', ''], all.map((ca) => [text(ca.name),
      text(ca.subject), number(ca.devices), expiry(ca.notAfterMs), state(ca.suspended, 'suspended'), toggle(ca)]))
    : el('p.hint', 'No CA is registered. See "dunlin help ca".'));
}

function draw_devices(place, found, authorities, change, go_to) {
  const all = found.certificates ?? [], names = new Map(authorities.map((ca) => [ca.id, ca.name]));
  const toggle = (c, name = c.name || c.serial) => (c.locked
    ? change('Unlock', name, path`/api/v1/certificates/${c.caId}/${c.serial}/unlock`)
    : change('Lock', name, path`/api/v1/certificates/${c.caId}/${c.serial}/lock`,
      `Lock the certificate of ${name}? The device is disconnected.`));
  fill(place, all.length ? [el('p.hint', `Total: ${number(found.total)}`),
    table('', ['Common name', 'Serial number', 'CA', 'Expires', 'State', ''], all.map((c) => [text(c.name),
      text(c.serial), text(names.get(c.caId) ?? c.caId), expiry(c.notAfterMs), state(c.locked, 'locked'),
      names.has(c.caId) && toggle(c)]))] : el('p.hint', 'No certificate matches.'),
  found.next && el('div.buttons', button('Next page', () => go_to(found.next))));
}

export async function certificates(page) {
  const [servers, authorities, devices, said] = [el('section'), el('section'), el('div'), el('p.bad', {role: 'status'})];
  const is_admin = may('GET /api/v1/authorities'), registry = is_admin && has('catalog');
  const filters = {All: {}, Locked: {locked: true}, [`Expiring within ${warning_days} days`]: {expiresWithin: `${warning_days}d`}};
  let from = '';
  const go_to = (next) => { from = next; page.refresh(); };
  const filter = el('select', {id: 'shown', onchange: () => go_to('')}, Object.keys(filters).map((f) => el('option', f)));
  const change = (verb, name, route, question) => button(verb, async () => {
    if (question && !await sure(question, verb)) return;
    await call('POST', route).then(() => fill(said), (e) => fill(said, text(`${e.message}. ${e.hint ?? ''}`)));
    page.refresh();
  }, 'small', `${verb} ${name}`);
  fill(page.place, el('h1', 'Certificates'), servers, registry
    ? [said, authorities, el('section', el('div.title', el('h2', 'Device certificates'),
      el('span', el('label', {for: 'shown'}, 'Show '), filter)), devices)]
    : el('p.hint', is_admin ? 'This node has no certificate registry. Set tls.registry on a listener to use one.'
      : 'CAs and device certificates need a key with the role admin.'));
  await page.keep_fresh(async () => {
    const [own, cas, found] = await Promise.all([get('/api/v1/listeners'), registry && get('/api/v1/authorities'),
      registry && get('/api/v1/certificates', {...filters[filter.value], from, max: rows_max})]);
    draw_servers(servers, own.listeners ?? []);
    if (!registry) return;
    draw_authorities(authorities, cas.authorities ?? [], change);
    draw_devices(devices, found, cas.authorities ?? [], change, go_to);
  });
}
