// The users of the catalog, and one user: its password, role, permissions and clients.

import {call, call_if_exists, get, get_all, path} from './api.js';
import {ban_button} from './bans.js';
import {state} from './clients.js';
import {button, choice, el, facts, failure, field, fill, form_dialog, say, sure, text} from './dom.js';
import {time} from './format.js';
import {client_link} from './links.js';
import {exact_field, local_list, paged_list, search_field} from './list.js';
import {session_losses} from './losses.js';
import {dialog} from './payload.js';
import {back_link} from './search.js';

const nothing = {filter: '#', deny: 'all'};  // a user without any right would get those of a role
const actions = {all: 'publish and subscribe', publish: 'publish', subscribe: 'subscribe'};

const denies = (t) => Boolean(t.deny) && t.deny !== 'none';
export const action_of = (t) => actions[denies(t) ? t.deny : t.allow || 'all'] ?? 'nothing';
export const effect_of = (t) => (denies(t) ? el('span.bad', 'deny') : 'allow');
const role_of = (u) => (u.topics?.length || u.signMode ? 'own permissions' : text(u.role || 'default'));
const user_link = (name) => el('a', {href: `#/access/${encodeURIComponent(name)}`}, text(name));

// From the list, which has no secrets: GET /users/NAME would add to the audit log each time.
const find_user = async (name) => (await get('/api/v1/users', {prefix: name, max: 1})).users?.find((u) => u.name === name);

const is_configured = async (name) => (await get('/api/v1/access', {action: 'connect', userName: name})).source === 'configuration';

const role_names = async () => ((await get('/api/v1/roles')).roles ?? []).map((r) => r.name);
const role_choice = (all, now) => choice('Role', all, now || 'default', {required: true});
const password_field = () => field('Password', {type: 'password', autocomplete: 'new-password', placeholder: 'empty: generate one'});
const show_password = (u) => dialog('Password', el('h2', 'The password of ', text(u.name)),
  el('p.hint', 'Copy it now. The console does not show it again.'), el('pre', u.secret));

export async function users(page, place) {
  const said = el('p', {role: 'status'}), roles = await role_names();
  const list = paged_list(page, {fields: {prefix: exact_field('Name begins with'), contains: search_field('Name contains')},
    load: (query) => get('/api/v1/users', query), items: 'users', columns: ['User', 'Role', 'Grants', 'Changed'],
    row: (u) => [user_link(u.name), role_of(u), u.grants?.length ?? 0, u.changedMs ? time(u.changedMs) : ''],
    empty: 'No user matches. Users of the configuration file are not listed.'});
  const add = () => form_dialog('Add a user', 'It can log in on all nodes.',
    {name: field('Name', {required: true}), secret: password_field(), role: role_choice(roles)}, 'Add', async (wanted) => {
      if (await is_configured(wanted.name) || await find_user(wanted.name)) throw new Error('A user with this name already exists');
      const added = await call('POST', '/api/v1/users', wanted);
      fill(said, 'Added ', user_link(added.name), '.');
      if (!wanted.secret) show_password(added);
      list.reload();
    });
  fill(place, el('div.title', el('h2', 'Users'), roles.length > 0 && button('Add user', add)),
    !roles.length && el('p.hint', 'To add users here, first add access.roles to the configuration file, and reload.'), said, list.place);
  await list.search();
}

const same = (a, b) => a.filter === b.filter && a.allow === b.allow && a.deny === b.deny;

// The ACL rules that apply to a user. Each has a `source`: role, own or grant.
function permission_list(name, done) {
  const here = path`/api/v1/users/${name}`, verb = (t) => (denies(t) ? 'Remove denial' : 'Revoke');
  const remove_own = async (t) => {
    const now = await get(here), left = (now.topics ?? []).filter((other) => !same(other, t));
    // A custom identity has no role.
    await call('POST', '/api/v1/users?keepGrants=true', {...now, topics: left.length || now.signMode ? left : [nothing]});
    return denies(t) ? `${t.filter} is not denied to ${name} any more.` : `${name} may not ${action_of(t)} to ${t.filter} any more.`;
  };
  const remove_grant = async (t) => {
    await call_if_exists('DELETE', `${here}/grants?${new URLSearchParams({filter: t.filter, deny: denies(t)})}`);
    return `The grant for ${t.filter} is removed.`;
  };
  const remove = (t) => async () => {
    const question = denies(t) ? `Remove the denial of ${t.filter}? The other permissions of ${name} then apply there.`
      : `Revoke "${action_of(t)}" to ${t.filter} from ${name}?`;
    if (await sure(question + (t.source === 'own' ? ' Its clients are disconnected.' : ''), verb(t))) done(await (t.source === 'own' ? remove_own : remove_grant)(t).then(text, failure));
  };
  const stays = (t) => t.source === 'role' || t.source === 'own' && same(t, {...nothing, allow: t.allow});
  return local_list({label: 'Topic filter contains', words: (t) => t.filter, empty: 'None.',
    columns: ['Topic filter', 'Effect', 'Action', 'Source', ''], row: (t) => [text(t.filter), effect_of(t), action_of(t), t.source,
      !stays(t) && button(verb(t), remove(t), 'small', `${verb(t)}: ${action_of(t)} to ${t.filter}`)]});
}

const describe = (t) => `${denies(t) ? 'deny' : 'allow'} ${action_of(t)}`;

// A user has one allowing and one denying grant for a filter at most, so a new one replaces its like.
async function add_grant(name, wanted) {
  const route = path`/api/v1/users/${name}/grants`, {filter} = wanted;
  const others = (await get(route)).grants?.filter((g) => g.filter === filter) ?? [];
  const replaced = others.find((g) => denies(g) === denies(wanted) && action_of(g) !== action_of(wanted));
  const denial = !denies(wanted) && others.find(denies);
  if (replaced) {
    const lost = action_of(wanted) !== actions.all && (action_of(wanted) === actions.publish ? 'subscribing' : 'publishing');
    const effect = lost ? ` The grant then no longer ${denies(wanted) ? 'denies' : 'allows'} ${lost}.` : '';
    if (!await sure(`Replace the grant "${describe(replaced)}" for ${filter} with "${describe(wanted)}"?${effect}`, 'Replace'))
      throw new Error('The grant is unchanged');
  }
  await call('POST', route, wanted);
  return text(`The grant for ${filter} is ${replaced ? 'replaced' : 'added'}.`
    + (denial ? ` Its grant "${describe(denial)}" stays, and a denial wins.` : ''));
}

async function purge_losses(name) {
  const {all, is_partial} = await get_all('/api/v1/clients', {userName: name}, 'clients');
  return (await session_losses(all, {is_partial})).lines;
}

async function purge_user(here) {
  let sessions = 0, commands = 0, from = '';
  do {
    const part = await call('POST', `${here}/purge?${new URLSearchParams({from})}`);
    sessions += part.sessions;
    commands += part.commands;
    from = part.next;
  } while (from);
  return `The user is purged. Sessions ended: ${sessions}. Commands cancelled: ${commands}.`;
}

export async function user(page, name) {
  const here = path`/api/v1/users/${name}`, said = el('p', {role: 'status'}), summary = el('section');
  const done = (words) => { say(said, words); page.refresh(); };
  const roles = (await get('/api/v1/roles')).roles ?? [], permissions = permission_list(name, done);
  let u;
  const reset = () => form_dialog(`Reset the password of ${name}`, 'Its clients are disconnected.',
    {secret: password_field()}, 'Reset', async (wanted) => {
      const changed = await call('PUT', `${here}/password`, wanted);
      if (!wanted.secret) show_password(changed);
      done('The password is reset.');
    });
  const change_role = () => form_dialog(`Change the role of ${name}`,
    `Its clients are disconnected. ${u.topics?.length ? 'The role replaces its own permissions. ' : ''}Its grants stay.`,
    {role: role_choice(roles.map((r) => r.name), u.role)}, 'Change', async (wanted) => {
      await call('PUT', `${here}/role`, wanted);
      done('The role is changed.');
    });
  const grant = () => form_dialog(`Add a grant for ${name}`, 'It applies at once, also to connected clients.', {
    filter: field('Topic filter', {required: true, placeholder: 'rooms/7/#'}), effect: choice('Effect', ['allow', 'deny']),
    action: choice('Action', Object.entries(actions)),
  }, 'Add', async ({filter, effect, action}) => done(await add_grant(name, {filter, [effect]: action})));
  const remove = async () => {
    if (!await sure(`Remove the user ${name}, with its password and permissions? Its clients cannot log in any more. Its sessions, queued messages and open commands remain until you purge it, or another user gets that name with another password or a token.`, 'Remove')) return;
    await call('DELETE', here).then(() => { location.hash = '#/access'; }, (e) => done(failure(e)));
  };
  const purge = async () => {
    if (!await sure(`Purge the user ${name}? This removes the user, ends its sessions with their queued messages, and cancels its open commands. A valid token still logs in, unless you ban the user first.`, 'Purge',
      {losses: () => purge_losses(name)})) return;
    fill(said, 'Purging…');
    done(await purge_user(here).catch(failure));
  };
  const clients = paged_list(page, {load: (query) => get('/api/v1/clients', {...query, userName: name}), items: 'clients', empty: 'No sessions.',
    columns: ['Client ID', 'State', 'Address', 'Node'], row: (c) => [client_link(c.clientId), state(c), text(c.address), text(c.node)]});
  const rights = el('section', {hidden: true}, el('h2', 'Permissions'), permissions.place);
  fill(page.place, back_link('Users', 'access', 'users'), el('h1', text(name)), summary, said, rights,
    el('section', el('h2', 'Clients'), clients.place));
  await page.keep_fresh(async () => {
    clients.refresh();
    u = await find_user(name);
    rights.hidden = !u;
    if (!u) {
      return fill(summary, await is_configured(name)
        ? [el('p.hint', 'This user is defined in the configuration file. Change it there, and reload the nodes.'),
          el('div.buttons', ban_button('Ban user', 'userName', name, done))]
        : [el('p.hint', 'There is no such user. Users of tokens or of an authentication service are not stored here.'),
          el('div.buttons', ban_button('Ban user', 'userName', name, done), button('Purge this user', purge))]);
    }
    fill(summary, facts([['Role', role_of(u)], ['Created', time(u.createdMs)], ['Changed', time(u.changedMs)]]),
      el('div.buttons', !u.signMode && [button('Add grant', grant), button('Change role', change_role)],
        button('Reset password', reset), ban_button('Ban user', 'userName', name, done), button('Remove this user', remove),
        button('Purge this user', purge)));
    const role = u.topics?.length || u.signMode ? [] : roles.find((r) => r.name === (u.role || 'default'))?.topics;
    permissions.show(Object.entries({role, own: u.topics, grant: u.grants})
      .flatMap(([source, all = []]) => all.map((t) => ({...t, source}))));
  });
}
