// The bar that says that this node is a follower.

import {request} from './api.js';
import {h} from './dom.js';

const bar = h('aside', {id: 'follower', hidden: true});
document.querySelector('main')?.before(bar);

/** Updates the bar, and returns whether this node is a follower. @returns {Promise<boolean>} */
export async function isFollower() {
  const {follows, leader} = await request('leader');
  const text = `This node is a follower, so its figures lack what the leader runs. For those, and to make changes, use the console of ${
    leader ? `the node ${leader}` : 'the leader'}.`;
  if (bar.textContent !== text) bar.textContent = text;
  if (bar.hidden === follows) bar.hidden = !follows;
  return follows;
}
