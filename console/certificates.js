// Server certificates of the listeners, and the registry of CAs and device certificates.

import {call, get, has, may, path} from './api.js';
import {button, choice, el, failure, field, fill, say, sure, table, text, value_of} from './dom.js';
import {count, duration, number, time} from './format.js';
import {paged_list, search_field} from './list.js';

const day_ms = 86400000, warning_days = 30;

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

async function registration_dialog(on_registered) {
  const {code} = await get('/api/v1/authorities/registration-code');
  const name = field('Name', {required: true}), said = el('p.bad', {role: 'alert'});
  const pem = (id, label) => {
    const input = el('textarea', {id, rows: 5, required: true, spellcheck: 'false'});
    return {input, parts: el('div', el('label', {for: id}, label), input)};
  };
  const ca = pem('ca-pem', 'CA certificate (ca.pem)'), proof = pem('proof-pem', 'Verification certificate (proof.pem)');
  const register = async (event) => {
    event.preventDefault();
    try {
      await call('POST', '/api/v1/authorities',
        {name: value_of(name.input), certificate: ca.input.value, verification: proof.input.value});
    } catch (e) {
      return say(said, text(e.message));
    }
    box.close();
    on_registered();
  };
  const box = el('dialog.wide', {onclose: () => box.remove(), 'aria-label': 'Register a CA'}, el('h2', 'Register a CA'),
    el('p', 'To prove that you have its private key, issue a certificate whose common name is the registration code:'),
    el('pre', `openssl req -x509 -newkey rsa:2048 -nodes -keyout /dev/null -subj /CN=${code} -CA ca.pem -CAkey ca.key -out proof.pem`),
    el('form.editor', {onsubmit: register}, name.parts, ca.parts, proof.parts, said,
      el('div.buttons.end', button('Cancel', () => box.close()), el('button.first', 'Register'))));
  document.body.append(box);
  box.showModal();
}

function draw_authorities(place, all, change, register) {
  const actions = (ca, here = path`/api/v1/authorities/${ca.id}`) => [
    ca.suspended ? change('Resume', ca.name, 'POST', `${here}/resume`)
      : change('Suspend', ca.name, 'POST', `${here}/suspend`, `Suspend the CA ${ca.name}? All its devices are disconnected.`),
    ' ', change('Delete', ca.name, 'DELETE', here,
      `Delete the CA ${ca.name}? All its devices are disconnected, and their registrations are deleted.`,
      async () => [count((await get(here)).devices ?? 0, 'registered device certificate')])];
  fill(place, el('div.title', el('h2', 'Certificate authorities'), button('Register a CA', register, 'small')), all.length
    ? table('', ['Name', 'Subject', 'Devices', 'Expires', 'State', ''], all.map((ca) => [text(ca.name),
      text(ca.subject), number(ca.devices), expiry(ca.notAfterMs), state(ca.suspended, 'suspended'), actions(ca)]))
    : el('p.hint', 'No CA is registered.'));
}

// Returns false if the chosen CA no longer exists. The list then shows all.
function draw_ca_filter(select, all) {
  const chosen = select.value, exists = !chosen || all.some((ca) => ca.id === chosen);
  fill(select, el('option', {value: ''}, 'All'), all.map((ca) => el('option', {value: ca.id}, ca.name)));
  select.value = exists ? chosen : '';
  return exists;
}

function device_list(page, contains, ca_filter, names, change) {
  const filters = {All: {}, Locked: {locked: true}, [`Expiring within ${warning_days} days`]: {expiresWithin: `${warning_days}d`}};
  const actions = (c, name = c.name || c.serial, here = path`/api/v1/certificates/${c.caId}/${c.serial}`) => [
    c.locked ? change('Unlock', name, 'POST', `${here}/unlock`)
      : change('Lock', name, 'POST', `${here}/lock`, `Lock the certificate of ${name}? The device is disconnected.`),
    // A lock-out without a registration has no dates, and nothing to delete.
    c.notAfterMs > 0 && [' ', change('Delete', name, 'DELETE', here, `Delete the registration of ${name}? ${c.locked
      ? 'Its lock-out stays.' : 'The device can still connect, which registers it again.'}`)]];
  return paged_list(page, {fields: {contains, ca: ca_filter,
    shown: choice('Show', Object.keys(filters), 'All', {id: 'shown'})},
  load: ({shown, ...query}) => get('/api/v1/certificates', {...filters[shown], ...query}),
  note: ({total}, query) => total > 0 && !query.contains && el('p.hint', `Total: ${number(total)}`),
  items: 'certificates', columns: ['Common name', 'Serial number', 'CA', 'Expires', 'State', ''], empty: 'No certificate matches.',
  row: (c) => [text(c.name), text(c.serial), text(names.get(c.caId) ?? c.caId), expiry(c.notAfterMs), state(c.locked, 'locked'),
    names.has(c.caId) && actions(c)]});
}

export async function certificates(page) {
  const [servers, authorities, said] = [el('section'), el('section'), el('p.bad', {role: 'status'})];
  const is_admin = may('GET /api/v1/authorities'), registry = is_admin && has('catalog');
  const ca_filter = choice('CA', [], '', {id: 'issuer'}), names = new Map();
  const part = search_field('Subject or serial number contains');
  let is_outdated = true;  // a search reads all certificates, so only a change repeats it
  const change = (verb, name, method, route, question, losses) => button(verb, async () => {
    if (question && !await sure(question, verb, {losses})) return;
    await call(method, route).then(() => fill(said), (e) => say(said, failure(e)));
    is_outdated = true;
    page.refresh();
  }, 'small', `${verb} ${name}`);
  const devices = device_list(page, part, ca_filter, names, change);
  fill(page.place, el('h1', 'Certificates'), servers, registry
    ? [said, authorities, el('section', el('h2', 'Device certificates'), devices.place)]
    : el('p.hint', is_admin ? 'This node has no certificate registry. Set tls.registry on a listener to use one.'
      : 'CAs and device certificates need a key with the role admin.'));
  await page.keep_fresh(async () => {
    const [own, cas] = await Promise.all([get('/api/v1/listeners'), registry && get('/api/v1/authorities')]);
    draw_servers(servers, own.listeners ?? []);
    if (!registry) return;
    const all = cas.authorities ?? [];
    names.clear();
    all.forEach((ca) => names.set(ca.id, ca.name));
    draw_authorities(authorities, all, change, () => registration_dialog(page.refresh));
    if (!draw_ca_filter(ca_filter.input, all)) devices.search();
    else if (is_outdated || !part.input.value) devices.reload();
    is_outdated = false;
  });
}
