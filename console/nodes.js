// The nodes with their load, and the actions on them.

import {call, may, path} from './api.js';
import {button, el, failure, fill, say, sure, table, text} from './dom.js';
import {bytes, count, cpu, duration, number, rate, time} from './format.js';

// A node `n` has the fields of ClusterNode, and `load` if it has responded.
function state(n) {
  if (n.standing === 'left') return el('span.state', 'left');
  if (n.standing !== 'alive') return el('span.state.bad', n.standing);
  if (!n.load) return el('span.state.bad', 'no response');
  if (is_draining(n)) return el('span.state', 'draining');
  return n.load.reasons?.length ? el('span.state.bad', 'not ready') : el('span.state.good', 'ready');
}

const is_draining = (n) => n.leaving || n.load?.reasons?.includes('draining');

const figures = (load) => (load ? [number(load.connections), rate(load.messagesIn), rate(load.messagesOut),
  load.cpuCores === undefined ? '–' : cpu(load.cpuCores), bytes(load.memoryBytes), text(load.version),
  duration(Math.round(load.uptimeS))] : Array(7).fill('–'));

const link = (n) => (n.link ? [n.reachable ? `${n.link.roundTripMs.toFixed(1)} ms` : 'down',
  n.link.backlogMessages > 0 && `, backlog of ${count(n.link.backlogMessages, 'message')}`] : '–');

export function node_table(page) {
  const list = el('div'), said = el('p', {role: 'status'});
  const drain = async (name) => {
    const {reasons = []} = await call('POST', path`/api/v1/cluster/nodes/${name}/empty`);
    if (!reasons.length) return `Node ${name} is empty. You can stop it.`;
    const held = reasons.filter((reason) => reason !== 'the final steps of the drain');
    return held.length ? `Node ${name} is draining. At ${time(Date.now())}, it still had ${held.join(', ')}.`
      : `Node ${name} is almost drained. Check again before you stop it.`;
  };
  // The same request would drain a node that has restarted since its row was drawn.
  const check = async (name) => {
    const load = (await call('GET', '/api/v1/node?cluster=true')).cluster?.members?.find((m) => m.name === name);
    return load && !is_draining({load}) ? `Node ${name} is not draining.` : drain(name);
  };
  const remove = async (name) => {
    await call('DELETE', path`/api/v1/cluster/nodes/${name}`);
    return `Node ${name} is removed.`;
  };
  const act = (verb, {name}, action, question) => button(verb, async () => {
    if (question && !await sure(question, verb)) return;
    say(said, await action(name).then(text, failure));
    page.refresh();
  }, 'small', `${verb} ${name}`);
  const action = (n) => {
    if (n.standing === 'dead')
      return act('Remove', n, remove, `Remove the dead node ${n.name}? The messages that wait for it are discarded: `
        + `${n.link ? number(n.link.backlogMessages) : 'an unknown number'} on this node, and those on the other nodes.`);
    if (n.standing !== 'alive') return null;
    return is_draining(n) ? act('Check', n, check)
      : act('Drain', n, drain, `Drain ${n.name}? Its clients must reconnect to other nodes, and it accepts none until it restarts. `
        + 'A session that ends with its connection loses its messages.');
  };
  const columns = ['Node', 'State', 'Connections', 'In', 'Out', 'CPU', 'Memory', 'Version', 'Uptime'];

  function draw(self, cluster, latest) {
    if (!cluster) {
      const load = {...latest, ...self, memoryBytes: self.overload?.memoryBytes};
      return fill(list, table('', columns, [[text(self.name), state({standing: 'alive', load}), ...figures(load)]]));
    }
    const all = [{...cluster.self, standing: 'alive'}, ...cluster.others ?? []]
      .map((n) => ({...n, load: self.cluster?.members?.find((m) => m.name === n.name)}));
    fill(list, table('', [...columns, 'Link', ''], all.map((n, i) => [
      el('span', {title: n.address}, text(n.name), i === 0 && ' (this node)'), state(n), ...figures(n.load), link(n),
      may('POST /api/v1/cluster/nodes/{name}/empty') && action(n)])));
  }
  return {place: el('section', {id: 'nodes'}, el('h2', 'Nodes'), list, said), draw};
}
