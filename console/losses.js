// What the end of sessions destroys: their own messages, and the groups that end with them.

import {find, get_all, path} from './api.js';
import {count} from './format.js';

export const share_name = (s) => `$share/${s.name}/${s.filter}`;
const size_of = (s) => s.queuedMessages + s.heldMessages;
const sum = (all, part) => all.reduce((total, one) => total + (part(one) ?? 0), 0);

// The groups with messages that these clients may belong to. A list of clients omits their filters.
async function groups_of(clients) {
  const filters = new Set(clients.flatMap((c) => c.filters.map((f) => f.filter)));
  const knows_filters = clients.every((c) => c.filters.length === c.subscriptions);
  if (knows_filters && ![...filters].some((f) => f.startsWith('$share/'))) return {groups: []};
  const {all, is_partial} = await get_all('/api/v1/shares', {}, 'shares');
  const found = await Promise.all(all.filter((s) => size_of(s) > 0 && (!knows_filters || filters.has(share_name(s))))
    .map((s) => find(path`/api/v1/shares/${s.name}`, {filter: s.filter})));
  return {groups: found.flatMap((one) => one?.shares ?? []), is_partial};
}

// `removed` names a group that ends in any case. `is_partial`: there may be more clients.
// The result has the lines for a dialog, and the number of messages besides those of `removed`.
export async function session_losses(clients, {removed, is_partial} = {}) {
  const ids = new Set(clients.map((c) => c.clientId)), found = await groups_of(clients), of_groups = [];
  let own = sum(clients, (c) => c.queuedMessages + c.inFlight), ended = 0;
  for (const s of found.groups) {
    const name = share_name(s), leaving = s.members.filter((m) => ids.has(m.clientId));
    const at_qos2 = sum(leaving, (m) => (m.qos === 2 ? m.inFlight : 0));
    own -= sum(leaving, (m) => m.heldMessages + (m.queuedMessages ?? 0));
    if (name === removed || !leaving.length) continue;
    if (!s.declared && leaving.length === s.connectedMembers + s.offlineMembers) {
      ended += size_of(s);
      of_groups.push(`${count(size_of(s), 'message')} of ${name}, which ends with its last member`);
    } else if (at_qos2 > 0) {
      of_groups.push(`up to ${count(at_qos2, 'message')} of ${name}, which may be in flight at QoS 2`);
    }
  }
  own = Math.max(own, 0);
  const may_be_more = is_partial || found.is_partial || clients.some((c) => c.incomplete);
  return {messages: own + ended, may_be_more, lines: [
    `${count(clients.length, 'session')}, with ${count(sum(clients, (c) => c.subscriptions), 'subscription')}`,
    `${count(own, 'queued or unacknowledged message')}${found.groups.length ? ' outside shared subscriptions' : ''}`,
    ...of_groups, may_be_more && 'possibly more: not everything could be counted']};
}
