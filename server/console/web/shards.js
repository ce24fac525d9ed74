// The bar that says which shard the console shows, with links to the other shards of the machine.

import {command, request, toBytes} from './api.js';
import {h, thead} from './dom.js';

/** The number of this page's shard; undefined on an unsharded server. @type {string | undefined} */
export const shard = /\/shard\/(\d+)\/console\//.exec(location.pathname)?.[1];

/** crc16 continues Redis Cluster's checksum over a text. @param {string} text @param {number} [sum] @returns {number} */
function crc16(text, sum = 0) {
  for (const byte of toBytes(text)) {
    sum ^= byte.charCodeAt(0) << 8;
    for (let bit = 0; bit < 8; bit++) sum = (sum << 1 ^ (sum & 0x8000 ? 0x1021 : 0)) & 0xffff;
  }
  return sum;
}

/**
 * sameSlot returns key + suffix with a further ending that puts it in the slot of key, which has no hash tag. Making the key a tag
 * would fail if it has a closing brace, and would lose the prefix that ACL rules match. Four letters or digits reach every slot.
 * @param {string} key @param {string} suffix @returns {string}
 */
export function sameSlot(key, suffix) {
  const slots = 16384, name = `${key}${suffix}:`, slot = crc16(key) % slots, sum = crc16(name);
  for (let n = 0; ; n++) {
    if (crc16(n.toString(36), sum) % slots === slot) return name + n.toString(36);
  }
}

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

/** shardTable lists the shards of all machines. @returns {Promise<HTMLElement>} */
export async function shardTable() {
  /** @type {{Number: number, Slots: string, Leader: number, Nodes: {ID: number, Host: string, Port: number, Alive: boolean}[] | null}[]} */
  const all = JSON.parse(await command('CLUSTER', 'TOPOLOGY'));
  const rows = all.map(s => {
    const nodes = s.Nodes ?? [], leader = nodes.find(n => n.ID === s.Leader);
    const cells = [s.Number, leader ? `${leader.Host}:${leader.Port}` : 'none', `${nodes.filter(n => n.Alive).length} of ${nodes.length}`,
      s.Slots.replaceAll(',', ', ') || 'none'];
    return h('tr', {}, cells.map(c => h('td', {}, c)));
  });
  return h('section', {}, h('div', 'scroll', h('table', {},
    thead(['Shard', 'Leader', 'Nodes up', 'Slots'], () => false), h('tbody', {}, rows))));
}
