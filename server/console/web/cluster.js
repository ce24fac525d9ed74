// Cluster: its nodes, who leads and since when, how far each follower is, and a button that lets another node lead.

import {run, command, request, Reply} from './api.js';
import {h, ask, attempt, note, toast, thead} from './dom.js';
import {offer} from './offer.js';
import {refreshing} from './refresh.js';
import {number, seconds, clock} from './format.js';
import {shard, shardTable} from './shards.js';

// describe words a node's state from INFO, whose values are fixed because programs parse them.
function describe(state) {
  return state.replace(/^leads/, 'leader').replace(/^follows/, 'follower').replace('and has everything', 'up to date')
    .replace(/and lacks (\d+) entries/, '$1 entries behind').replace('is silent', 'unreachable')
    .replace(/^copies the data.*/, 'learner, receiving a snapshot');
}

export function open(main) {
  const result = h('div'), box = h('div'), shards = h('div');
  main.append(h('h1', {}, 'Cluster'), result, box, shards);

  async function load() {
    const [text, list, topology] = await run([['INFO', 'replication'], ['CLUSTER', 'NODES'], ['CLUSTER', 'TOPOLOGY']]);
    if (text instanceof Reply) throw text;
    const info = Object.fromEntries(text.split('\r\n').map(l => [l.slice(0, l.indexOf(':')), l.slice(l.indexOf(':') + 1)]));
    const groups = topology instanceof Reply ? [] : JSON.parse(topology);
    if (shard) shards.replaceChildren(topology instanceof Reply ? note(topology.message, true) : shardTable(groups));
    if (!info.leader) {
      if (shard) return box.replaceChildren(note('This shard has no replicas.'));
      return box.replaceChildren(note('This is a standalone server. For replication and automatic failover, start three nodes with the same addresses: evald serve --cluster a:6379,b:6379,c:6379'));
    }
    const ids = list instanceof Reply ? [] : list.trim().split('\n').map(l => l.split(' ')), nodes = groups.flatMap(g => g.Nodes ?? []);
    const rows = [], informed = info.role === 'master'; // only the leader knows what the others have
    for (let i = 0; info[`node${i}`]; i++) {
      const [addr, ...state] = info[`node${i}`].split(' '), id = ids.find(n => n[1].startsWith(addr + '@'));
      const node = nodes.find(n => `${n.Host}:${n.Port}` === addr), leads = addr === info.leader, self = id?.[2].includes('myself');
      const behind = informed && node?.Match && !leads ? Math.max(0, info.master_repl_offset - node.Match) : null; // 0: not heard in this term
      const lag = informed && node && !leads ? Math.max(node.Behind, node.Alive ? 0 : node.Lag) / 1e9 : self && !leads ? info.replica_stale_ms / 1e3 : null;
      const eligible = !leads && id && node?.Alive && !node.Learner && info.leader !== 'nobody';
      rows.push(h('tr', {}, h('td', 'key', addr, self && [' ', h('span', 'tag', 'this node')], leads && [' ', h('span', 'tag lead', 'leader')]),
        h('td', {}, h('span', node?.Alive === false && 'tag bad', describe(state.join(' ')))), h('td', 'number', number(behind)), h('td', 'number', seconds(lag)),
        h('td', 'number', node && !self ? seconds(node.Lag / 1e9) + ' ago' : '–'),
        h('td', 'number', eligible && offer(h('button', {onclick: () => attempt(result, () => transfer(addr, id[0], info.leader, behind))}, 'Make leader …'),
          ['CLUSTER', 'FAILOVER']) || '')));
    }
    if (box.querySelector('button:active')) return; // its click would be lost
    const focused = [...box.querySelectorAll('tbody tr')].findIndex(tr => tr.contains(document.activeElement));
    box.replaceChildren(h('p', info.leader === 'nobody' ? 'note bad' : 'note', info.leader === 'nobody' ? `No leader: ${info.leader_because}`
      : `${informed ? `${info.leader} has been the leader` : `This node has followed ${info.leader}`} since ${clock(Date.parse(info.leader_since), true)}, because ${info.leader_because}.`),
    info.commit_waits_for ? note(`Stalled commits wait for ${info.commit_waits_for}.`, true) : '',
    h('section', {}, h('div', 'scroll', h('table', {}, thead(['Node', 'State', 'Entries behind', 'Lag', 'Last contact', ''], i => i > 1),
      h('tbody', {}, rows)))), informed ? '' : h('p', 'soft', 'Only the leader knows how far the other followers are.'));
    rows[focused]?.querySelector('button')?.focus({preventScroll: true});
  }

  // transfer says what will happen before it does, and afterwards who leads: an election can have another winner.
  async function transfer(addr, id, leader, behind) {
    const content = h('ul', {}, h('li', {}, `Writes pause until it has caught up${behind > 0 ? ` (${number(behind)} entries behind)` : ''} and is elected: usually milliseconds, 5 s at most.`),
      h('li', {}, 'No acknowledged write is lost. If the transfer times out, the leader stays the same.'),
      h('li', {}, `Clients of ${leader} are proxied or redirected.`));
    if (!await ask({title: `Transfer leadership to ${addr}?`, content, yes: 'Make leader'})) return;
    result.replaceChildren();
    const begin = performance.now();
    await command('CLUSTER', 'FAILOVER', 'TO', id);
    const took = Math.round(performance.now() - begin);
    let now = await request('leader');
    for (let tries = 20; now.leader !== addr && tries > 0; tries--) { // a follower may not have heard of it yet
      await new Promise(done => setTimeout(done, 100));
      now = await request('leader');
    }
    if (now.leader === addr) toast(`${addr} is the leader. The transfer took ${took} ms.`);
    else toast(`${addr} is not the leader: ${now.leader || 'no node'} is.`, {bad: true});
    await view.refresh();
  }

  const view = refreshing(result, 2000, load);
  return view.close;
}
