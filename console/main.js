// Shows the page that the address names after its #, and keeps its numbers fresh.

import {caller, enter, forgetKey, get, hasKey, may, needs_login, Refusal, useKey} from './api.js';
import {button, el, fill, text} from './dom.js';
import {time} from './format.js';
import {access, access_tabs} from './access.js';
import {certificates} from './certificates.js';
import {client, clients} from './clients.js';
import {commands} from './commands.js';
import {connectors} from './connectors.js';
import {message} from './history.js';
import {overview} from './overview.js';
import {queue} from './queues.js';
import {rule_editor} from './rule_editor.js';
import {rule, rules} from './rules.js';
import {address} from './search.js';
import {configuration, listeners} from './settings.js';
import {share, shares} from './shares.js';
import {topics} from './topics.js';
import {try_out} from './try_out.js';
import {user} from './users.js';

const fresh_ms = 5000, overdue_ms = 10000, heartbeat_age_max_ms = 3000;
// Path, title, the page, the page of one item, and a route that the caller must be allowed to use.
const pages = [
  ['', 'Overview', overview],
  ['clients', 'Clients', clients, client],
  ['commands', 'Commands', commands, null, 'GET /api/v1/commands'],
  ['topics', 'Topics', topics],
  ['rules', 'Rules', rules, rule],
  ['connectors', 'Connectors', connectors, null, 'GET /api/v1/connectors'],
  ['access', 'Access', access(), user],
  ['listeners', 'Listeners', listeners],
  ['certificates', 'Certificates', certificates],
  ['configuration', 'Configuration', configuration, null, 'GET /api/v1/config'],
  ['mqtt', 'MQTT client', try_out],
];
// Pages without an entry of their own in the navigation.
const subpages = new Map([['edit-rule', ['rules', 'Rules', rule_editor, rule_editor]],
  ['shares', ['topics', 'Topics', shares, share]], ['queues', ['rules', 'Rules', rules, queue]], ['messages', ['clients', 'Clients', clients, message]],
  ...access_tabs.map((name) => [name, ['access', 'Access', access(name)]])]);
const main = document.getElementById('main');
const [role, outage, stale] = ['role', 'outage', 'stale'].map((id) => document.getElementById(id));

let shown = {end() {}};  // the page that is on the screen
let logins = 0;  // a change ends the watch of the database

// What a page gets: where to draw, what to repeat, and what to do when people leave it.
function begin_page(place) {
  const leaving = [];
  let over = false, timer, refresh, good_ms;
  const warn = (why) => {
    if (over) return;
    stale.hidden = false;
    fill(stale, `${why}.`, good_ms && ` Last updated at ${time(good_ms)}.`);
  };
  const page = {
    place,
    get over() { return over; },
    on_leave: (action) => leaving.push(action),
    // Runs the function now and again and again. The next time begins after the answer.
    async keep_fresh(action) {
      refresh = async () => {
        clearTimeout(timer);
        if (over || document.hidden) return;
        const overdue = setTimeout(warn, overdue_ms, 'The node has not responded yet');
        try {
          await action();
          good_ms = Date.now();
          stale.hidden = true;
        } catch (e) {
          if (over) return;
          if (!good_ms || !(e instanceof Refusal) || e.status === 401) throw e;
          warn(e.message);
        } finally {
          clearTimeout(overdue);
        }
        clearTimeout(timer);  // of another refresh that ended meanwhile
        if (!over) timer = setTimeout(refresh, fresh_ms);
      };
      await refresh();
    },
    refresh: () => refresh?.(),
    end() {
      over = true;
      clearTimeout(timer);
      stale.hidden = true;
      document.querySelectorAll('dialog').forEach((box) => box.remove());
      leaving.forEach((action) => action());
    },
  };
  return page;
}

// Most responses do not tell that they lack the database's part, so every page gets the warning.
async function watch_database(login) {
  while (login === logins) {
    const node = !document.hidden && await get('/api/v1/node').catch(() => null), d = node?.database;
    if (login !== logins || node && !d) return;
    if (d) outage.hidden = d.lease && !d.error && !(d.heartbeatAgeMs > heartbeat_age_max_ms);
    await new Promise((resume) => { setTimeout(resume, fresh_ms); });
  }
}

function explain_role() {
  const limit = !may('POST /api/v1/bans') ? 'Changes and payloads need the role operator or admin'
    : !may('POST /api/v1/users') && 'Managing users, rules and certificates needs the role admin';
  role.hidden = !limit;
  fill(role, `${caller.key ? 'Your key has' : 'Without a key, you have'} the role ${caller.role}. ${limit}, so some buttons and pages are hidden.`);
}

function fail(e) {
  shown.end();
  if (e.status === 401) return ask_for_key(hasKey() ? e.message : '');
  if (!(e instanceof Refusal)) console.error(e);
  fill(main, el('h1', 'Request failed'), el('p', text(e.message)), el('p.hint', text(e.hint ?? '')),
    button('Try again', start));
}

async function show() {
  shown.end();
  const [name, ...rest] = address().where.split('/');
  const allowed = pages.filter(([, , , , route]) => !route || may(route));
  const at = subpages.get(name) ?? allowed.find((p) => p[0] === name) ?? pages[0];
  fill(document.getElementById('nav'), allowed.map(([path, title]) => el('a',
    {href: `#/${path}`, 'aria-current': path === at[0] ? 'page' : undefined}, title)));
  document.title = `${at[1]} – Dunlin`;
  const page = shown = begin_page(el('div'));
  fill(main, page.place);
  const draw = rest.length && at[3] ? at[3] : at[2];
  await draw(page, decodeURIComponent(rest.join('/'))).catch((e) => { if (!page.over) throw e; });
}

function ask_for_key(wrong) {
  shown.end();
  ++logins;
  role.hidden = outage.hidden = true;
  fill(document.getElementById('nav'));
  fill(document.getElementById('who'));
  const key = el('input', {type: 'password', id: 'key', required: true, autocomplete: 'current-password'});
  const log_in = (event) => {
    event.preventDefault();
    useKey(key.value.trim());
    start();
  };
  fill(main, el('form.login', {onsubmit: log_in}, el('h1', 'Log in'),
    el('label', {for: 'key'}, 'Key'), key,
    wrong && el('p.bad', {role: 'alert'}, text(wrong)),
    el('p.hint', 'The secret of a key in http.keys, or else what ', el('code', 'dunlin api-key'), ' prints. It stays in this tab.'),
    el('button.first', 'Log in')));
  key.focus();
}

async function start() {
  try {
    if (await needs_login()) return ask_for_key('');
    await enter();
  } catch (e) {
    return [400, 403, 431].includes(e.status) && hasKey() ? ask_for_key(e.message) : fail(e);
  }
  const who = `${caller.key} (${caller.role})`;
  const leave = () => { forgetKey(); start(); };
  fill(document.getElementById('who'), caller.key && el('span', {title: who}, text(who)),
    hasKey() && button('Log out', leave, 'quiet'));
  explain_role();
  watch_database(++logins);
  await show();
}

document.querySelector('.skip').onclick = (event) => { event.preventDefault(); main.focus(); };
addEventListener('hashchange', () => { show(); main.focus(); scrollTo(0, 0); });
document.addEventListener('visibilitychange', () => { if (!document.hidden) shown.refresh?.(); });
addEventListener('unhandledrejection', (event) => { event.preventDefault(); fail(event.reason); });
start();
