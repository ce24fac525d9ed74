// A quiz in Express: players log in, submit points and see who leads. Requests are limited, and only one at a time gives the
// prizes. Start it by `make example NAME=express`, or here by `npm install && node main.mjs`.
//
//	curl -c jar -X POST 'localhost:8085/login?name=ann'
//	curl -b jar -X POST 'localhost:8085/answer?points=30'
//	curl localhost:8085/top
//	curl -X POST localhost:8085/prizes
import express from 'express';
import Redis from 'ioredis';
import { Evald } from 'evald';
import { rateLimit } from 'evald/http';

const evald = new Evald(new Redis(process.env.REDIS_URL ?? 'redis://127.0.0.1:6379'));
const sessions = evald.sessions({ name: 'players', max: 3 });
const board = evald.board('quiz', 'today', { ranks: 'competition' });

const app = express();
app.use(rateLimit(evald.limiter({ name: 'site', count: 10, period: 1000, burst: 20 })));

/** Returns the session of a request, or null. */
const sessionOf = (req) => sessions.get(/(?:^|; )session=([^;]*)/.exec(req.headers.cookie)?.[1] ?? '');

app.post('/login', async (req, res) => {
  const name = String(req.query.name); // a real login asks for a password, too
  const { token } = await sessions.login(await sessionOf(req), name, { name });
  res.cookie('session', token, { httpOnly: true, sameSite: 'strict' }).json({ name });
});

app.post('/answer', async (req, res) => {
  const session = await sessionOf(req);
  if (!session) return void res.status(401).json({ error: 'log in first' });
  const { score, rank, total } = await board.submit(session.fields.name, Number(req.query.points), { op: 'incr' });
  res.json({ score, rank, total });
});

app.get('/top', async (_req, res) => {
  const rows = await board.top(3);
  res.json(rows.map(({ rank, member, score }) => ({ rank, member, score })));
});

app.post('/prizes', async (_req, res) => {
  const lock = await evald.mutex('prizes').tryAcquire();
  if (!lock) return void res.status(409).json({ error: 'they are being given' });
  try {
    const winners = await board.top(3);
    for (const { member } of winners) await sendPrize(member, lock);
    res.json({ prizes: winners.length });
  } finally {
    await lock.release();
  }
});

/** Stands for something slow. It stops when the lock is lost. */
async function sendPrize(_member, { signal }) {
  await new Promise((resolve) => setTimeout(resolve, 200));
  signal.throwIfAborted();
}

app.listen(process.env.PORT ?? 8085, '127.0.0.1');
