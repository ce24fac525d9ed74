// Cluster: its nodes, who leads and since when, how far each follower is, and a button that lets another node lead.

import {run, command, session, Reply} from './api.js';
import {h, attempt, note, toast, poll, thead} from './dom.js';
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
    const [text, list] = await run([['INFO', 'replication'], ['CLUSTER', 'NODES']]);
    if (text instanceof Reply) throw text;
    const info = Object.fromEntries(text.split('\r\n').map(l => [l.slice(0, l.indexOf(':')), l.slice(l.indexOf(':') + 1)]));
    result.replaceChildren();
    if (shard) shards.replaceChildren(await shardTable());
    if (!info.leader) {
      if (shard) return box.replaceChildren(note('This shard has no replicas.'));
      return box.replaceChildren(note('This is a standalone server. For replication and automatic failover, start three nodes with the same addresses: evald serve --cluster a:6379,b:6379,c:6379'));
    }
    const ids = list instanceof Reply ? [] : list.trim().split('\n').map(l => l.split(' ')), followers = {};
    for (let i = 0; info[`slave${i}`]; i++) {
      const f = Object.fromEntries(info[`slave${i}`].split(',').map(p => p.split('=')));
      followers[`${f.ip}:${f.port}`] = f;
    }
    const rows = [];
    for (let i = 0; info[`node${i}`]; i++) {
      const [addr, ...state] = info[`node${i}`].split(' '), f = followers[addr], id = ids.find(n => n[1].startsWith(addr + '@'));
      const leads = addr === info.leader;
      rows.push(h('tr', {}, h('td', 'key', addr, id?.[2].includes('myself') && [' ', h('span', 'tag', 'this node')], leads && [' ', h('span', 'tag lead', 'leader')]),
        h('td', {}, describe(state.join(' '))), h('td', 'number', f ? number(Math.max(0, info.master_repl_offset - f.offset)) : '–'),
        h('td', 'number', f ? seconds(Number(f.lag)) : '–'),
        h('td', 'number', !leads && id && !session.readOnly && h('button', {onclick: () => ask(addr, id[0], info.leader, f && info.master_repl_offset - f.offset)}, 'Make leader …'))));
    }
    box.replaceChildren(h('p', info.leader === 'nobody' ? 'note bad' : 'note', info.leader === 'nobody' ? `No leader: ${info.leader_because}`
      : `${info.leader} has been the leader since ${clock(Date.parse(info.leader_since), true)}, because ${info.leader_because}.`),
    info.commit_waits_for ? note(`Stalled commits wait for ${info.commit_waits_for}.`, true) : '',
    h('section', {}, h('div', 'scroll', h('table', {}, thead(['Node', 'State', 'Entries behind', 'Last contact', ''], i => i > 1),
      h('tbody', {}, rows)))));
  }

  // ask says what will happen before it does.
  function ask(addr, id, leader, behind) {
    const lead = () => attempt(result, async () => {
      const begin = performance.now();
      await command('CLUSTER', 'FAILOVER', 'TO', id);
      toast(`${addr} is the leader. The transfer took ${Math.round(performance.now() - begin)} ms.`);
      await load();
    });
    const dialog = h('dialog', {onclose: () => { dialog.remove(); if (dialog.returnValue === 'yes') lead(); }}, h('h2', {}, `Transfer leadership to ${addr}?`),
      h('ul', {}, h('li', {}, `Writes pause until it has caught up${behind > 0 ? ` (${number(behind)} entries behind)` : ''} and is elected: usually milliseconds, 5 s at most.`),
        h('li', {}, 'No acknowledged write is lost. If the transfer times out, the leader stays the same.'),
        h('li', {}, `Clients of ${leader} are proxied or redirected.`)),
      h('form', {method: 'dialog'}, h('button', {class: 'main', value: 'yes'}, 'Make leader'), ' ', h('button', {value: 'no'}, 'Cancel')));
    document.body.append(dialog);
    dialog.showModal();
  }

  attempt(result, load);
  return poll(2000, () => attempt(result, load));
}
