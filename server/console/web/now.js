// The overview: load, history and findings.

import {request, command, map, session} from './api.js';
import {h, attempt, thead} from './dom.js';
import {show} from './text.js';
import {listen, latest} from './live.js';
import {chart} from './chart.js';
import {scriptLink} from './header.js';
import {link, where, setParameter} from './route.js';
import {number, bytes, micros, percent, clock} from './format.js';

const unit = (format, name) => n => n == null ? '–' : format(n) + name, perSecond = unit(number, '/s');

const charts = () => [
  chart({title: 'Commands', lines: [{name: 'ops'}], format: perSecond, hint: 'All commands, including calls from scripts'}),
  chart({title: 'Event-loop wait', lines: [{name: 'turnP99', label: 'p99'}, {name: 'turnP50', label: 'p50', color: 5}], format: micros,
    hint: 'Time a client waits for other clients’ commands'}),
  chart({title: 'Event-loop load', lines: [{name: 'busy'}], format: percent, limit: 1, hint: 'Fraction of time the event loop is busy'}),
  chart({title: 'Commit', lines: [{name: 'commit', label: 'commit'}, {name: 'sync', label: 'sync', color: 2}], format: micros,
    hint: 'Time until writes are durable'}),
  chart({title: 'Memory', stack: true, format: bytes, lines: [{name: 'data', label: 'data'}, {name: 'clientBuffers', label: 'clients', color: 2},
    {name: 'scripts', label: 'scripts', color: 3}, {name: 'undo', label: 'undo', color: 4}, {name: 'garbage', label: 'garbage', color: 5}, {name: 'store', label: 'store', color: 6}]}),
  chart({title: 'Disk', stack: true, format: bytes, lines: [{name: 'live', label: 'live'}, {name: 'reclaimable', label: 'reclaimable', color: 5}],
    hint: 'Size of the store’s tables. Compactions free the reclaimable part'}),
  chart({title: 'Hit ratio', lines: [{name: 'hits'}], format: percent, limit: 1, hint: 'Fraction of key lookups that hit'}),
  chart({title: 'Connections', lines: [{name: 'clients', label: 'open'}, {name: 'blocked', label: 'waiting', color: 2}], format: number}),
  chart({title: 'Expired and evicted', lines: [{name: 'expired', label: 'expired'}, {name: 'evicted', label: 'evicted', color: 2}], format: perSecond}),
  chart({title: 'Error replies', lines: [{name: 'errors', label: 'all', color: 5}, {name: 'faults', label: 'faults', color: 2}], format: perSecond,
    hint: 'Faults exclude application errors that scripts return'}),
  chart({title: 'Network', lines: [{name: 'received', label: 'in'}, {name: 'sent', label: 'out', color: 3}], format: unit(bytes, '/s')}),
];

export function open(main) {
  const findings = h('section', {class: 'findings', 'aria-live': 'polite', 'aria-label': 'Health'}, h('p', {}, 'Checking …'));
  const list = charts(), lag = chart({title: 'Follower lag', lines: [{name: 'lag'}], format: unit(number, ' s')});
  const io = chart({title: 'Busiest I/O thread', lines: [{name: 'io'}], format: percent, limit: 1}), loads = h('small');
  io.element.append(loads);
  const scripts = h('tbody'), commands = h('tbody');
  const spans = [['', '15 minutes'], ['day', '24 hours']].map(([span, title]) =>
    h('button', {'aria-pressed': String((where().parameters.span ?? '') === span), onclick: e => {
      for (const b of e.target.parentElement.children) b.setAttribute('aria-pressed', String(b === e.target));
      setParameter('span', span);
      attempt(findings, load);
    }}, title));
  let hot; // a finding about keys
  const grid = h('div', 'charts', list.map(c => c.element));
  main.append(h('h1', 'hidden', 'Overview'), findings, h('div', {class: 'switch', role: 'group', 'aria-label': 'Time range'}, spans), grid,
    h('div', 'pair', costs('Functions and scripts', scripts), costs('Commands, including calls from scripts', commands)),
    hotKeys(f => { hot = f; if (latest()) showFindings(findings, latest(), hot); }));

  let series = [], points = [], span = '';
  const draw = () => { for (const c of list) c.update(series, points); };
  const add = (c, before) => { if (!list.includes(c)) { list.push(c); before.element.after(c.element); } };
  async function load() {
    span = where().parameters.span ?? '';
    ({series, points} = await request('history?span=' + span));
    draw();
  }
  // The rest waits for the findings, which would push it down.
  const reveal = () => { delete main.dataset.waiting; };
  main.dataset.waiting = '';
  attempt(findings, load).then(() => setTimeout(reveal, 500));

  const stop = listen(snapshot => {
    showFindings(findings, snapshot, hot);
    findings.style.minHeight = findings.offsetHeight + 'px';
    reveal();
    const {cluster_enabled, role, threads} = snapshot.about;
    if (cluster_enabled === '1' && role === 'master') add(lag, list.findLast(c => c !== io));
    if (threads) add(io, list[2]);
    loads.textContent = 'Each: ' + threads;
    showCosts(scripts, snapshot.busiest.filter(c => c.script), 'No function or script ran in the last minute.');
    showCosts(commands, snapshot.busiest.filter(c => !c.script), 'No command ran in the last minute.');
    const newest = points.at(-1)?.[0] ?? 0, every = span ? 60e3 : 2e3;
    if (series.length && snapshot.point[0] > newest + every * .9) {
      if (snapshot.point[0] > newest + every * 5) return attempt(findings, load); // after a gap
      points.push(snapshot.point);
      if (points.length > (span ? 1440 : 450)) points.shift();
      draw();
    }
  });
  return () => { stop(); reveal(); for (const c of [...list, lag, io]) c.close(); };
}

function showFindings(box, {findings, point}, hot) {
  const busy = point[2] >= .7;
  const items = findings.concat(busy && hot || []).map(f => h('li', f.bad ? 'bad' : 'warn', h('span', {}, f.text),
    f.since && h('time', {}, f === hot ? ` At ${clock(f.since)}.` : ` Since ${clock(Date.parse(f.since))}.`),
    f === hot ? h('button', {class: 'plain', onclick: () => document.getElementById('hot').scrollIntoView({behavior: 'smooth'})}, 'Details') : f.view && h('a', {href: link(...f.view.split('/'))}, 'Details')));
  box.replaceChildren(items.length ? h('ul', {}, items) : h('p', 'good', `No problems detected. ${number(point[1])} commands per second.`));
}

function costs(title, body) {
  return h('section', {}, h('h2', {}, title), h('div', 'scroll', h('table', 'costs',
    thead(['Name', 'Time', 'Calls', 'p99'], i => i > 0), body)));
}

function shareCell(share, most) {
  const bar = h('i', 'bar');
  bar.style.width = 100 * Math.min(1, share / most) + '%';
  return h('td', 'number share', percent(share), bar);
}

function showCosts(body, list, empty) {
  const most = Math.max(...list.map(c => c.share));
  body.replaceChildren(...list.slice(0, 8).map(c => {
    const name = c.script ? scriptLink(c.name, c.label) : c.name.replace('|', ' ').toUpperCase();
    return h('tr', {}, h('td', {}, name, c.failed > 0 && [' ', h('span', 'tag bad', `${perSecond(c.failed)} fail`)]),
      shareCell(c.share, most), h('td', 'number', perSecond(c.calls)), h('td', 'number', micros(c.p99)));
  }));
  if (!list.length) body.append(h('tr', {}, h('td', {class: 'empty', colspan: 4}, empty)));
}

// hotKeys samples the costliest keys when the page opens, unless that was done lately. It calls found if a few dominate.
function hotKeys(found) {
  const result = h('div', {}, h('p', 'empty', 'Not sampled yet.')), length = 10, lately = 10 * 60e3;
  const state = h('span', 'count');
  const watch = async () => {
    await command('HOTKEYS', 'START', 'METRICS', 1, 'CPU', 'COUNT', 10, 'DURATION', length, 'SAMPLE', 20).catch(e => {
      if (!e.message.includes('in progress')) throw e;
    });
    button.disabled = true;
    for (let left = length; left >= 0 && button.isConnected; left -= 2) {
      state.textContent = `Sampling for ${left} more seconds`;
      await new Promise(done => setTimeout(done, 2000));
      await look();
    }
    button.disabled = false;
  };
  // look shows the last sample, and returns whether it is recent.
  const look = async () => {
    const reply = await command('HOTKEYS', 'GET');
    if (!reply?.length) return false;
    const seen = map(Array.isArray(reply[0]) ? reply[0] : reply), total = Number(seen['all-commands-all-slots-us']) / seen['sample-ratio'];
    const keys = Object.entries(map(seen['by-cpu-time-us'])).map(([key, us]) => ({key, share: total ? us / total : 0}));
    const began = Number(seen['collection-start-time-unix-ms']);
    state.textContent = `From ${clock(began, true)}`;
    result.replaceChildren(keys.length === 0 ? h('p', 'empty', 'No key was used.') : h('table', 'costs', keys.map(k =>
      h('tr', {}, h('td', {}, h('a', {class: 'key', href: link('keys', 0, k.key)}, show(k.key))), shareCell(k.share, keys[0].share)))));
    let sum = 0;
    const few = keys.slice(0, 3).findIndex(k => (sum += k.share) >= .4);
    const who = few ? `${few + 1} keys take` : `The key ${show(keys[0].key).slice(0, 60)} takes`;
    found(few < 0 || total * seen['sample-ratio'] < 1000 * length ? null
      : {text: `${who} ${percent(sum)} of the time of all commands.`, since: new Date(began)});
    return Date.now() - began < lately;
  };
  const button = h('button', {onclick: () => attempt(result, watch)}, 'Sample again');
  attempt(result, async () => { if (!await look() && !session.readOnly) await watch(); });
  return h('section', {id: 'hot'}, h('div', 'tools', h('h2', {}, 'Hot keys'), state, button), result);
}
