// Who may do what: users and their rights, devices, roles, keys, bans, and what people have changed.

import {call, call_if_exists, caller, find, get, has, may, path} from './api.js';
import {button, el, facts, fill, sure, table, text} from './dom.js';
import {duration, time} from './format.js';

const nothing = {filter: '#', deny: 'all'};  // a user without any right would get those of a role

const what_of = (t) => (t.deny ? `not ${t.deny}` : t.allow || 'all').replace('all', 'publish and subscribe');

const user_link = (name) => el('a', {href: `#/access/${encodeURIComponent(name)}`}, text(name));

// A list that comes in pages, with a button for the next one.
async function paged(place, title, route, rows_of, columns) {
  const rows = [];
  const more = async (from) => {
    const answer = await get(route, {from});
    rows.push(...rows_of(answer));
    fill(place, el('h2', title), rows.length ? table('', columns, rows) : el('p.hint', 'None.'),
      answer.next && button('More', () => more(answer.next)));
  };
  await more('');
}

function draw_roles(place, all) {
  const rights = (r) => (r.topics ?? []).map((t) => el('div',
    what_of({allow: t.allow, deny: t.deny === 'none' ? '' : t.deny}), ': ', text(t.filter)));
  const meaning = {none: 'No roles are configured, so clients have all permissions.',
    tried: 'Roles are not enforced: the node only logs what they would deny.'};
  fill(place, el('h2', 'Roles'), meaning[all.state] && el('p.hint', meaning[all.state]),
    all.roles?.length > 0 && table('', ['Role', 'Permissions'], all.roles.map((r) => [text(r.name), rights(r)])));
}

function draw_bans(place, all, refresh) {
  const of = (b) => ['clientId', 'userName', 'address'].find((kind) => b[kind] !== undefined);
  const lift = (b) => async () => {
    await call_if_exists('DELETE', path`/api/v1/bans/${of(b)}/${b[of(b)]}`);
    refresh();
  };
  fill(place, el('h2', 'Bans'), all.length ? table('', ['Banned', 'Reason', 'Remaining', ''], all.map((b) => [
    text(b[of(b)]), text(b.reason), b.untilMs ? duration(b.durationS) : 'permanent',
    may('DELETE /api/v1/bans/{kind}/{value}') && b.source !== 'config'
      && button('Lift', lift(b), '', `Lift the ban of ${b[of(b)]}`)]))
    : el('p.hint', 'No bans.'));
}

const draw_changes = (place, all) => fill(place, el('h2', 'Audit log of this node'), all.length
  ? table('', ['Time', 'Key', 'Address', 'Request', 'Status'], all.map((c) => [time(c.atMs),
    c.key ? text(c.key) : 'none', text(c.address), [c.method, ' ', text(c.path), ' ', text(c.subject)], c.status]))
  : el('p.hint', 'No entries.'));

export async function access(page) {
  const parts = {};
  const part = (name, route) => (may(route) ? parts[name] = el('section') : null);
  fill(page.place, el('h1', 'Access'), has('catalog') && part('users', 'GET /api/v1/users'),
    part('roles', 'GET /api/v1/roles'), part('bans', 'GET /api/v1/bans'),
    has('catalog') && part('devices', 'GET /api/v1/devices'), part('keys', 'GET /api/v1/keys'),
    part('changes', 'GET /api/v1/audit'),
    !may('GET /api/v1/users') && el('p.hint', `Users and devices need a key with the role admin; yours is ${caller.role}.`));
  const catalog = (place, ...rest) => paged(place, ...rest).catch((e) => fill(place,
    el('h2', rest[0]), el('p.hint', text(`${e.message}. ${e.hint}`))));
  if (parts.users) await catalog(parts.users, 'Users', '/api/v1/users', (a) => (a.users ?? []).map((u) => [
    user_link(u.name), u.topics?.length || u.signMode ? 'own permissions' : text(u.role || 'default')]), ['User', 'Role']);
  if (parts.devices) await catalog(parts.devices, 'Devices', '/api/v1/devices', (a) => (a.devices ?? [])
    .map((d) => [text(d.clientId), time(d.changedMs)]), ['Device', 'Secret since']);
  if (parts.keys) fill(parts.keys, el('h2', 'API keys'), table('', ['Key', 'Role', 'Queues'],
    ((await get('/api/v1/keys')).keys ?? []).map((k) => [text(k.name), k.role, text((k.queues ?? []).join(', '))])));
  await page.keep_fresh(async () => {
    if (parts.roles) draw_roles(parts.roles, await get('/api/v1/roles'));
    if (parts.bans) draw_bans(parts.bans, (await get('/api/v1/bans')).bans ?? [], page.refresh);
    if (parts.changes) draw_changes(parts.changes, (await get('/api/v1/audit')).changes ?? []);
  });
}

export async function user(page, name) {
  const rights = el('section'), said = el('p', {role: 'status'});
  const change = async (topics, done) => {
    const now = await get(path`/api/v1/users/${name}`);
    await call('POST', '/api/v1/users?keepGrants=true', {...now, topics: topics(now.topics ?? [], now)});
    fill(said, done);
    page.refresh();
  };
  const same = (a, b) => a.filter === b.filter && a.allow === b.allow && a.deny === b.deny;
  const verb = (t) => t.deny ? 'Remove denial' : 'Revoke';
  const remove_topic = (t) => change((all, {signMode}) => {
    const left = all.filter((other) => !same(other, t));
    return left.length || signMode ? left : [nothing];  // a custom identity has no role
  }, t.deny ? `${t.filter} is not denied to ${name} any more.` : `${name} may not ${what_of(t)} to ${t.filter} any more.`);
  const remove_grant = async (t) => {
    await call_if_exists('DELETE', path`/api/v1/users/${name}/grants?filter=${t.filter}&deny=${t.deny ? 'true' : 'false'}`);
    fill(said, `The grant for ${t.filter} is removed.`);
    page.refresh();
  };
  const take_away = (t, how) => async () => {
    const question = t.deny ? `Remove the denial of ${t.filter}? The other permissions of ${name} then apply there.`
      : `Revoke "${what_of(t)}" to ${t.filter} from ${name}?`;
    if (!await sure(question, verb(t))) return;
    await how(t).catch((e) => fill(said, text(`${e.message}. ${e.hint ?? ''}`)));
  };
  const acl = (title, all, how, stays = () => false) => all.length > 0 && [el('h2', title),
    table('', ['Action', 'Topic filter', ''], all.map((t) => [what_of(t), text(t.filter),
      !stays(t) && button(verb(t), take_away(t, how), '', `${verb(t)}: ${what_of(t)} to ${t.filter}`)]))];
  const remove = async () => {
    if (!await sure(`Remove the user ${name}? Its clients cannot log in any more.`, 'Remove')) return;
    await call('DELETE', path`/api/v1/users/${name}`);
    location.hash = '#/access';
  };
  const remove_button = button('Remove this user', remove);
  fill(page.place, el('p.back', el('a', {href: '#/access'}, 'Access')), el('h1', text(name)), rights, said,
    el('section.buttons', remove_button));
  await page.keep_fresh(async () => {
    const u = await find(path`/api/v1/users/${name}`), own = u?.topics ?? [];
    remove_button.hidden = !u;
    if (!u) return fill(rights, el('p.hint', 'There is no such user.'));
    fill(rights, facts([['Role', own.length || u.signMode ? '' : text(u.role || 'default')], ['Created', time(u.createdMs)],
      ['Changed', time(u.changedMs)]]), acl('Permissions', own, remove_topic, (t) => same(t, {...nothing, allow: t.allow})),
      acl('Grants', u.grants ?? [], remove_grant));
  });
}
