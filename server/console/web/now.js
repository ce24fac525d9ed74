// The overview: load, history and findings.

import {request, run, command, map} from './api.js';
import {h, attempt, note, thead} from './dom.js';
import {show, prose, cut} from './text.js';
import {offer, may} from './offer.js';
import {runningScripts} from './running.js';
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
  chart({title: 'Memory', format: bytes, hint: 'used_memory, which maxmemory limits, and the resident size of the process',
    lines: [{name: 'memory'}, {name: 'maxmemory', label: 'max', color: 2}, {name: 'rss', label: 'RSS', color: 5}]}),
  chart({title: 'Memory shares', stack: true, format: bytes, lines: [{name: 'data', label: 'data'}, {name: 'clientBuffers', label: 'clients', color: 2},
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
  const result = h('div'), failure = h('div'), verdict = h('div'), running = runningScripts(result);
  const findings = h('section', {class: 'findings', 'aria-live': 'polite', 'aria-label': 'Health'}, running.element, result, verdict, failure);
  const list = charts(), lag = chart({title: 'Follower lag', lines: [{name: 'lag'}], format: unit(number, ' s')});
  const io = chart({title: 'Busiest I/O thread', lines: [{name: 'io'}], format: percent, limit: 1}), threadLoads = h('small');
  io.element.append(threadLoads);
  const scripts = h('tbody'), commands = h('tbody');
  const spans = [['', '15 minutes'], ['day', '24 hours']].map(([span, title]) =>
    h('button', {'aria-pressed': String((where().parameters.span ?? '') === span), onclick: e => {
      for (const b of e.target.parentElement.children) b.setAttribute('aria-pressed', String(b === e.target));
      setParameter('span', span);
      return reload();
    }}, title));
  let hot; // a finding about keys
  const sampler = hotKeys(f => { hot = f; if (latest()) showFindings(verdict, latest(), hot); });
  const grid = h('div', 'charts', list.map(c => c.element));
  main.append(h('h1', 'hidden', 'Overview'), findings, h('div', {class: 'switch', role: 'group', 'aria-label': 'Time range'}, spans), grid,
    h('div', 'pair', costs('Functions and scripts', scripts), costs('Commands, including calls from scripts', commands)),
    sampler.element);

  let series = [], points = [], span = '', loads = 0, loading = false;
  const draw = () => { for (const c of list) c.update(series, points); };
  const add = (c, before) => { if (!list.includes(c)) { list.push(c); before.element.after(c.element); } };
  async function load() {
    const wanted = where().parameters.span ?? '', mine = ++loads;
    loading = true;
    const history = await request('history?span=' + wanted).finally(() => { loading = false; });
    if (mine !== loads) return;
    [series, points, span] = [history.series, history.points, wanted];
    failure.replaceChildren();
    draw();
  }
  const reload = () => load().catch(e => failure.replaceChildren(note(`The charts are missing: ${e.message}`, true)));
  // The rest waits for the findings, which would push it down.
  const reveal = () => { delete main.dataset.waiting; };
  main.dataset.waiting = '';
  reload().then(() => setTimeout(reveal, 500));

  const stop = listen(snapshot => {
    running.update(snapshot.findings.filter(f => f.run));
    showFindings(verdict, snapshot, hot);
    sampler.begin();
    findings.style.minHeight = findings.offsetHeight + 'px';
    reveal();
    const {threads} = snapshot.about;
    if (snapshot.about.cluster_enabled === '1' && snapshot.point[series.indexOf('lag') + 1] != null && series.length) add(lag, list.findLast(c => c !== io));
    if (threads) add(io, list[2]);
    threadLoads.textContent = 'Each: ' + threads;
    showCosts(scripts, snapshot.busiest.filter(c => c.script), 'No function or script ran in the last minute.');
    showCosts(commands, snapshot.busiest.filter(c => !c.script), 'No command ran in the last minute.');
    const newest = points.at(-1)?.[0] ?? 0, every = span ? 60e3 : 2e3;
    if (failure.hasChildNodes() || !series.length || snapshot.point[0] > newest + every * 5) { // after a failure or a gap
      if (!loading) reload();
    } else if (snapshot.point[0] > newest + every * .9) {
      points.push(snapshot.point);
      if (points.length > (span ? 1440 : 450)) points.shift();
      draw();
    }
  }, problem => {
    running.update([]);
    const text = problem ? `${problem}. Its health is unknown.` : 'Checking …';
    if (!problem && failure.hasChildNodes()) verdict.replaceChildren(); // such as a missing permission
    else if (verdict.textContent !== text) verdict.replaceChildren(problem ? h('ul', {}, h('li', 'bad', text)) : h('p', {}, text));
    if (problem) reveal();
  });
  return () => { stop(); reveal(); for (const c of [...list, lag, io]) c.close(); };
}

function showFindings(box, {findings, point}, hot) {
  const busy = point[2] >= .7;
  const items = findings.filter(f => !f.run).concat(busy && hot || []).map(f => h('li', f.bad ? 'bad' : 'warn', h('span', {}, prose(f.text)),
    f.since && h('time', {}, f === hot ? ` At ${clock(f.since)}.` : ` Since ${clock(Date.parse(f.since))}.`),
    f === hot ? h('button', {class: 'plain', onclick: () => document.getElementById('hot').scrollIntoView({behavior: 'smooth'})}, 'Details') : f.view && h('a', {href: link(...f.view.split(/\/(.*)/s, 2))}, 'Details')));
  box.replaceChildren(items.length || findings.length ? h('ul', {}, items) : h('p', 'good', `No problems detected. ${number(point[1])} commands per second.`));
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
      shareCell(c.share, most), h('td', 'number', perSecond(c.calls)), h('td', 'number', micros(c.calls ? c.p99 : null)));
  }));
  if (!list.length) body.append(h('tr', {}, h('td', {class: 'empty', colspan: 4}, empty)));
}

// keyLinks returns a link for each key. A sample does not say in which database a key is, so with several it links to each that has it.
async function keyLinks(keys) {
  const databases = (latest()?.about.databases || '0').split(','), several = databases.length > 1;
  const found = several ? await Promise.all(databases.map(db => run(keys.map(key => ['EXISTS', key]), Number(db)).catch(() => []))) : [];
  return keys.map((key, i) => {
    const within = databases.filter((_, n) => !several || found[n][i] === 1);
    if (within.length === 1) return h('a', {class: 'key', href: link('keys', within[0], key)}, show(key));
    return [h('span', 'key', show(key)), ...within.map(db => h('a', {class: 'tag', href: link('keys', db, key)}, `database ${db}`))];
  });
}

// hotKeys samples the costliest keys once the server has answered, unless that was done lately. It calls found if a few dominate.
function hotKeys(found) {
  const result = h('div', {}, h('p', 'empty', 'Not sampled yet.')), length = 10, lately = 10 * 60e3;
  const state = h('span', 'count'), start = ['HOTKEYS', 'START', 'METRICS', 1, 'CPU', 'COUNT', 10, 'DURATION', length, 'SAMPLE', 20];
  const watch = async () => {
    await command(...start).catch(e => {
      if (!e.message.includes('in progress')) throw e;
    });
    button.disabled = true;
    try {
      for (let left = length; left >= 0 && button.isConnected; left -= 2) {
        state.textContent = `Sampling for ${left} more seconds`;
        await new Promise(done => setTimeout(done, 2000));
        state.textContent = '';
        await look();
      }
    } finally {
      button.disabled = false;
    }
  };
  // look shows the last sample, and returns whether it is recent.
  const look = async () => {
    const reply = await command('HOTKEYS', 'GET');
    if (!reply?.length) return false;
    const seen = map(Array.isArray(reply[0]) ? reply[0] : reply), total = Number(seen['all-commands-all-slots-us']) / seen['sample-ratio'];
    const keys = (seen['by-cpu-time-us'] ?? []).flatMap((key, i, all) => i % 2 ? [] : {key, share: total ? all[i + 1] / total : 0});
    const began = Number(seen['collection-start-time-unix-ms']), recent = Date.now() - began < lately;
    const links = await keyLinks(keys.map(k => k.key));
    state.textContent = `From ${clock(began, true)}`;
    result.replaceChildren(keys.length === 0 ? h('p', 'empty', 'No key was used.') : h('table', 'costs', keys.map((k, i) =>
      h('tr', {}, h('td', {}, links[i]), shareCell(k.share, keys[0].share)))));
    let sum = 0;
    const few = keys.slice(0, 3).findIndex(k => (sum += k.share) >= .4);
    const who = few ? `${few + 1} keys take` : `The key ${cut(show(keys[0].key), 60)} takes`;
    found(few < 0 || !recent || total * seen['sample-ratio'] < 1000 * length ? null
      : {text: `${who} ${percent(sum)} of the time of all commands.`, since: new Date(began)});
    return recent;
  };
  const button = h('button', {hidden: true, onclick: () => attempt(result, watch)}, 'Sample again');
  let begun = false;
  const begin = () => attempt(result, async () => {
    offer(button, start);
    if (begun) return;
    begun = true;
    if (!await look() && await may(start)) await watch();
  });
  return {element: h('section', {id: 'hot'}, h('div', 'tools', h('h2', {}, 'Hot keys'), state, button), result), begin};
}
