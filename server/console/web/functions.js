// Functions and scripts: what each costs, its source with the time of each line, and a place to try it.

import {run, command, map, Reply} from './api.js';
import {h, attempt} from './dom.js';
import {offer} from './offer.js';
import {refreshing} from './refresh.js';
import {show} from './text.js';
import {bars} from './chart.js';
import {isFollower} from './follower.js';
import {link} from './route.js';
import {table} from './table.js';
import {source} from './source.js';
import {number, micros, ago, bytes} from './format.js';
import {errorLog} from './errors.js';
import {header, isScript, scriptLink, declaredErrors} from './header.js';
import {tryIt} from './try.js';

export function open(main, [name]) {
  return name ? one(main, name) : all(main);
}

function all(main) {
  let total = 1;
  const declared = declaredErrors(), create = h('a', {href: link('library'), hidden: true}, 'New library');
  const list = table({search: 'Filter functions and scripts', sort: '-time', empty: 'No function or script has been called or loaded yet.',
    key: f => f.name, more: create, columns: [
    {name: 'name', title: 'Name', value: f => `${f.title} ${f.name}`, cell: f => [...scriptLink(f.name, f.title), f.profiled && h('span', 'tag warn', 'profiling')]},
    {name: 'library', title: 'Library', cell: f => f.own ? h('a', {href: link('library', f.library)}, f.library) : f.library},
    {name: 'time', title: 'Time', number: true, class: 'share', cell: f => {
      const bar = h('i', 'bar');
      bar.style.width = 100 * f.time / total + '%';
      return [micros(f.time), bar];
    }},
    {name: 'calls', title: 'Calls', number: true, cell: f => number(f.calls)},
    {name: 'p50', title: 'p50', number: true, cell: f => f.calls ? micros(f.p50) : '–'},
    {name: 'p99', title: 'p99', number: true, cell: f => f.calls ? micros(f.p99) : '–'},
    {name: 'errors', title: 'Errors', number: true, cell: f => f.undeclared ? h('span', 'tag bad', number(f.errors)) : number(f.errors)},
    {name: 'used', title: 'Last used', number: true, cell: f => ago(f.used)},
  ]});
  const result = h('div'), log = errorLog(undefined, declared);
  main.append(h('h1', {}, 'Functions and scripts'), result, list.element, h('h2', 'next', 'Error log'), h('section', {}, log.element));
  async function load() {
    offer(create, ['FUNCTION', 'LOAD']);
    const [[stats, libraries, callbacks]] = await Promise.all([run([['SCRIPT', 'STATS'], ['FUNCTION', 'LIST'], ['TRIGGER', 'LIST']]), isFollower()]);
    if (stats instanceof Reply) throw stats;
    const owners = Object.create(null); // a function may be named constructor
    if (Array.isArray(libraries)) for (const l of libraries.map(map)) for (const f of l.functions.map(map)) owners[f.name] = l.library_name;
    if (Array.isArray(callbacks)) for (const c of callbacks.map(map)) owners[c.name] ??= c.library;
    if (Object.keys(map(stats)).some(name => name.includes('.'))) { // ALL compiles the bundled libraries
      const [parts] = await run([['FUNCTION', 'LIST', 'ALL']]);
      if (Array.isArray(parts)) for (const l of parts.map(map)) for (const c of l.commands) owners[c] = l.library_name;
    }
    const rows = stats.flatMap((name, i) => {
      if (i % 2) return [];
      const s = map(stats[i + 1]), errors = map(s.errors);
      return {name, title: s.name, library: isScript(name) ? 'script' : owners[name] ?? 'evald', own: name in owners, profiled: s.profiled === 1,
        calls: s.calls, time: s.usec, p50: Number(s.p50_usec), p99: Number(s.p99_usec), used: s.last_use, codes: Object.keys(errors),
        errors: Object.values(errors).reduce((a, b) => a + b, 0)};
    });
    for (const r of rows) r.undeclared = r.codes.includes('ERR') || r.errors && (await declared(r.name).then(d => r.codes.some(c => !d.includes(c))));
    total = rows.reduce((sum, r) => sum + r.time, 0) || 1;
    const called = new Set(rows.filter(r => r.calls).map(r => r.title));
    list.show(rows.filter(r => r.calls || r.profiled || !isScript(r.name) || !called.has(r.title))); // hides idle versions
    await log.load();
  }
  return refreshing(result, 5000, load).close;
}

// The title of each cause of waits, and what to do about it.
const causes = {
  loop: ['Event loop', 'Check the slow log and the load. Shorten pipelines, or add shards.'],
  script: ['Another script', 'Find it in the slow log, and shorten it or separate the keys.'],
  fsync: ['Disk (fsync)', 'Check the latency of the disk.'],
  raft: ['Raft', 'Check the lag, disks and network of the followers.'],
  gc: ['Garbage collector', 'Add a core or memory, or allocate less.'],
  store: ['Store', 'WAL writes were slow, or flushes and compactions were behind. Check the disk, and slow down bulk writers.'],
};

// waitAdvice names the cause of the longest wait, if that was over 1 ms.
function waitAdvice(s) {
  const long = Object.entries(map(s.waits ?? [])).map(([cause, fields]) => ({text: causes[cause], usec: map(fields).max_usec}));
  const [worst] = long.filter(w => w.text && w.usec > 1000).sort((a, b) => b.usec - a.usec);
  return worst ? h('p', 'soft', `Longest wait: ${worst.text.join('. ')}`) : '';
}

// waitTable shows what the calls waited for. s has the fields of SCRIPT STATS.
function waitTable(s) {
  const row = (tag, title, ...cells) => h('tr', {}, h(tag, {}, title), cells.map(c => h(tag, {class: 'number'}, c)));
  return h('table', {}, h('thead', {}, row('th', 'Waited for', 'Total', 'Per call', 'Longest', 'Over 1 ms')),
    h('tbody', {}, Object.entries(map(s.waits ?? [])).map(([cause, fields]) => {
      const w = map(fields);
      return row('td', causes[cause]?.[0] ?? cause, micros(w.usec), micros(w.usec / (s.calls || 1)), micros(w.max_usec), number(w.over_1ms));
    })));
}

// A profile that a page has started ends this many seconds after the page's last request for it. A hidden page may get only one timer
// event a minute.
const profileIdle = 90;

function one(main, name) {
  const waits = h('div', 'scroll');
  const result = h('div'), figures = h('div', 'figures'), histogram = h('div'), errors = errorLog(name, declaredErrors()), calls = h('div');
  let served = ''; // the form can be used before the source is shown
  const code = source(), trial = tryIt(name, () => served);
  const profiling = (...how) => ['SCRIPT', 'PROFILE', name, ...how];
  const measure = h('button', {hidden: true, onclick: () => attempt(result, async () => {
    started = !measuring;
    await command(...started ? profiling('ON', 'IDLE', profileIdle) : profiling('OFF'));
    result.replaceChildren();
    await view.refresh();
  })});
  const edit = h('span', 'soft'), heading = h('h1', {}, show(name));
  let measuring = false, started = false, own = false;
  main.append(h('p', 'path', h('a', {href: link('functions')}, 'Functions'), ' / '),
    heading, result, figures,
    h('div', 'pair', h('section', {}, h('h2', {}, 'Run time'), histogram), h('section', {}, h('h2', {}, 'Waits'), waits)),
    h('div', 'pair', h('section', {}, h('h2', {}, 'Last errors'), errors.element)),
    h('div', 'pair wide', h('section', {}, h('div', 'tools', h('h2', {}, 'Source'), edit, measure), code.element, calls), trial.element));

  async function load() {
    const [[stats, text, profile], follows] = await Promise.all([
      run([['SCRIPT', 'STATS', name, 'REPORT'], ['SCRIPT', 'SHOW', name], profiling('REPORT')]), isFollower()]);
    const library = !isScript(name) && /^#!lua\s.*\bname=(\S+)/.exec(text)?.[1];
    if (stats instanceof Reply) throw stats;
    const s = map(stats[1]), changed = !(text instanceof Reply) && text !== code.text();
    if (changed) served = text;
    if (isScript(name)) heading.textContent = `${show(s.name)} (${name.slice(0, 8)})`;
    // Both come before the source is shown, so that the page does not move afterwards. A very long source gets no hints.
    if (changed) await header(name, text).then(trial.describe, () => {});
    await errors.load(s, follows);
    const figure = (title, value) => h('div', {}, h('span', {}, title), h('strong', {}, value));
    figures.replaceChildren(figure('Calls', number(s.calls)), figure('Total time', micros(s.usec)), figure('Per call', s.calls ? micros(s.usec / s.calls) : '–'),
      figure('Longest', micros(Number(s.max_usec))), figure('Commands per call', s.calls ? number(s.commands / s.calls) : '–'),
      figure('Peak memory', bytes(s.max_bytes)), figure('Rolled back', number(s.rolled_back)), figure('Last used', ago(s.last_use)));
    waits.replaceChildren(waitTable(s), waitAdvice(s));
    let before = 0;
    const steps = [];
    for (let i = 0; i + 1 < s.histogram_usec.length; i += 2) {
      steps.push({label: micros(Number(s.histogram_usec[i])), count: s.histogram_usec[i + 1] - before});
      before = s.histogram_usec[i + 1];
    }
    histogram.replaceChildren(steps.length ? bars(steps) : h('p', 'empty', 'It has not run yet.'));
    measuring = !(profile instanceof Reply);
    const {lines: measured = [], measured: runs = 1, uncounted_usec: uncounted} = measuring ? map(profile) : {}, lines = measured.map(map);
    measure.textContent = measuring ? 'Stop profiling' : 'Profile lines';
    if (follows && !measuring) measure.hidden = true; else offer(measure, profiling('ON'));
    if (library && !own) {
      const [list] = await run([['FUNCTION', 'LIST', 'LIBRARYNAME', library]]);
      own = list.length > 0;
      edit.replaceChildren(own ? h('a', {href: link('library', library)}, `Edit ${library}`) : `from ${library}, bundled with evald`);
    }
    if (!(text instanceof Reply)) {
      if (/register_(module|command)/.test(text)) {
        const [docs] = await run([['COMMAND', 'DOCS', name]]);
        if (docs[1] && (name.includes('.') || map(docs[1]).module)) trial.asCommand();
      }
      if (/register_(trigger|timer|cron|consumer)/.test(text)) {
        const [callback] = await run([['TRIGGER', 'LIST', name]]);
        if (Array.isArray(callback)) trial.element.remove(); // no client can call it
      }
      code.show(text, isScript(name) ? '' : name, lines, runs || 1, uncounted);
    }
    const called = {};
    for (const l of lines) for (const [c, n] of Object.entries(map(l.commands))) called[c] = (called[c] ?? 0) + n;
    calls.replaceChildren(...(Object.keys(called).length ? [h('p', {}, 'Commands per call: ', Object.entries(called).sort((a, b) => b[1] - a[1])
      .map(([c, n]) => [h('code', {}, c.toUpperCase()), ` ${number(n / (runs || 1))} `]))] : []));
  }
  const view = refreshing(result, 5000, load);
  const send = how => started && run([profiling(how)]).catch(() => {}); // if it fails, the profile ends by itself
  const renewal = setInterval(() => document.hidden && send('REPORT'), 20e3);
  return () => { view.close(); clearInterval(renewal); send('OFF'); };
}
