// The bar that says which shard the console shows, with links to the other shards of the machine.

import {request} from './api.js';
import {h, thead} from './dom.js';

/** The number of this page's shard; undefined on an unsharded server. @type {string | undefined} */
export const shard = /\/shard\/(\d+)\/console\//.exec(location.pathname)?.[1];

/** sameView returns this view's address for another shard, whose dead letters start at their first page. @returns {string} */
const sameView = () => location.hash.replace(/^(#\/triggers\/[^/?]+)\/[^?]*/, '$1');

/** @returns {Promise<void>} */
export async function showShards() {
  if (shard === undefined) return;
  const bar = h('aside', {id: 'shards', 'aria-label': 'Shards'}, h('strong', {}, `Shard ${shard}`),
    h('span', {}, 'Keys, clients and statistics are those of this shard only.'));
  document.querySelector('header')?.after(bar);
  /** @type {number[]} */
  const all = await request('shards').catch(() => []);
  for (const other of all.filter(n => String(n) !== shard)) {
    const link = h('a', {href: `../../${other}/console/`, onclick: () => { link.hash = sameView(); }}, `Shard ${other}`);
    bar.append(link);
  }
}

/**
 * shardTable lists the shards of all machines, from CLUSTER TOPOLOGY. This node learns of another shard's followers through its leader.
 * @param {{Number: number, Slots: string, Leader: number, Local?: object,
 *   Nodes: {ID: number, Host: string, Port: number, Alive: boolean}[] | null}[]} all
 * @returns {HTMLElement}
 */
export function shardTable(all) {
  const rows = all.map(s => {
    const nodes = s.Nodes ?? [], leader = nodes.find(n => n.ID === s.Leader);
    const state = !leader?.Alive && [' ', h('span', 'tag bad', 'unreachable')];
    const up = leader?.Alive || s.Local ? `${nodes.filter(n => n.Alive).length} of ${nodes.length}` : 'unknown';
    const cells = [s.Number, leader ? [`${leader.Host}:${leader.Port}`, state] : h('span', 'tag bad', 'none'), up,
      s.Slots.replaceAll(',', ', ') || 'none'];
    return h('tr', {}, cells.map(c => h('td', {}, c)));
  });
  return h('section', {}, h('div', 'scroll', h('table', {},
    thead(['Shard', 'Leader', 'Nodes up', 'Slots'], () => false), h('tbody', {}, rows))));
}
