// The tabs of the page Access: users, bans, devices, roles, API keys and the audit log.

import {get, has, may} from './api.js';
import {bans} from './bans.js';
import {choice, el, fill, table, text} from './dom.js';
import {time} from './format.js';
import {client_link} from './links.js';
import {exact_field, local_list, paged_list, search_field} from './list.js';
import {action_of, effect_of, users} from './users.js';

async function devices(page, place) {
  const list = paged_list(page, {fields: {prefix: exact_field('Client ID begins with'), contains: search_field('Client ID contains')},
    load: (query) => get('/api/v1/devices', query), items: 'devices', empty: 'No device credential matches.',
    columns: ['Device', 'Secret since'], row: (d) => [client_link(d.clientId), time(d.changedMs)]});
  fill(place, el('h2', 'Device credentials'), list.place);
  await list.search();
}

async function roles(page, place) {
  const all = await get('/api/v1/roles');
  const list = local_list({label: 'Role contains', words: (r) => r.name, columns: ['Role', 'Permissions'],
    row: (r) => [text(r.name), (r.topics ?? []).map((t) => el('div', effect_of(t), ` ${action_of(t)}: `, text(t.filter)))],
    empty: 'No roles are configured, so clients have all permissions.'});
  list.show(all.roles);
  fill(place, el('h2', 'Roles'),
    all.state === 'tried' && el('p.hint', 'Roles are not enforced: the node only logs what they would deny.'), list.place);
}

async function keys(page, place) {
  const all = (await get('/api/v1/keys')).keys ?? [];
  fill(place, el('h2', 'API keys'), el('p.hint', 'Give each person a key in http.keys, so that the audit log names them.'),
    all.length > 0 && table('', ['Key', 'Role', 'Queues'], all.map((k) => [text(k.name), k.role, text((k.queues ?? []).join(', '))])));
}

async function audit(page, place) {
  const kinds = [['change', 'changes'], ['secret_read', 'reads of secrets'], ['token', 'issued tokens'], ['', 'all']];
  const list = paged_list(page, {
    fields: {contains: search_field('Key, address, node or request contains'), kind: choice('Kind', kinds)},
    load: (query) => get('/api/v1/audit', {...query, cluster: true}), items: 'changes', empty: 'No entries.',
    note: (a) => a.databaseError && el('p.bad', 'Older entries are missing, because the database is unavailable: ', text(a.databaseError)),
    columns: ['Time', 'Key', 'Request', 'Subject', 'Status', 'Address', 'Node'],
    row: (c) => [time(c.atMs), c.key ? text(c.key) : 'none', [c.method, ' ', text(c.path.replace('/api/v1', ''))], text(c.subject),
      el(c.status < 400 ? 'span' : 'span.bad', c.status), c.address, text(c.node)]});
  fill(place, el('h2', has('cluster') ? 'Audit log of the cluster' : 'Audit log'), list.place);
  await list.search();
}

// The path of the page and of its route, the title, the content, and whether it needs the catalog.
const tabs = [['users', 'Users', users, true], ['bans', 'Bans', bans], ['devices', 'Devices', devices, true],
  ['roles', 'Roles', roles], ['keys', 'API keys', keys], ['audit', 'Audit log', audit]];

export const access_tabs = tabs.map(([name]) => name);

// The page with this tab, or else with the first one that the caller may see.
export const access = (wanted) => async (page) => {
  const allowed = tabs.filter(([name, , , in_catalog]) => may(`GET /api/v1/${name}`) && (!in_catalog || has('catalog')));
  const [shown, , draw] = allowed.find(([name]) => name === wanted) ?? allowed[0], place = el('section');
  fill(page.place, el('h1', 'Access'), el('nav.tabs', {'aria-label': 'Access'}, allowed.map(([name, title]) =>
    el('a', {href: `#/${name}`, 'aria-current': name === shown ? 'page' : undefined}, title))), place,
  !may('GET /api/v1/users') ? el('p.hint', 'Users and devices need a key with the role admin.')
    : !has('catalog') && el('p.hint', 'To manage users here, add access.roles to the configuration file, and reload.'));
  await draw(page, place);
};
