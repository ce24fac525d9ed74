/**
 * Rate limits and sessions for web servers: `rateLimit` for Express, `fastifyRateLimit` for Fastify, and `sessionStore` for
 * express-session. Nothing here imports these packages; it fits their types.
 */
import { isIP } from 'node:net';
import { Guard, isOutage, OverloadedError, refusesWrites } from './guard.js';
import type { Decision, Limiter } from './index.js';
import { Log } from './log.js';

export { sessionStore, type SessionStore } from './store.js';

export interface RateLimitOptions<Request> {
  /** Who is limited; undefined means no limit. By default `clientKey(request.ip)`. */
  key?: (request: Request) => string | undefined;
  /** What a request costs: 1. */
  cost?: (request: Request) => number;
  /**
   * How long a request waits for a silent server, in ms: 500. While the server answers the requests ahead of it, it waits up to ten
   * times as long, and then gets 503.
   */
  timeout?: number;
  /**
   * Called when the server is unavailable, which is logged, too. The request passes, unless this returns false: then it gets
   * 503. Any other error goes to the framework's error handler.
   */
  onError?: (error: unknown, request: Request) => boolean | void;
}

interface Answer {
  status: 200 | 429 | 503;
  headers: Record<string, string>;
}

/** Seconds, rounded up: whoever waits that long is admitted. */
const seconds = (ms: number) => String(Math.ceil(ms / 1000));

/** The headers that every answer gets; Retry-After comes with 429. */
export function headers(d: Decision): Record<string, string> {
  return {
    'RateLimit-Limit': String(d.limit),
    'RateLimit-Remaining': String(d.remaining),
    'RateLimit-Reset': seconds(d.resetAfter),
    ...(!d.allowed && d.retryAfter !== Infinity && { 'Retry-After': seconds(d.retryAfter) }),
  };
}

/**
 * The id under which to limit an IP address: an IPv4 address itself, and for IPv6 its /64 network, because one subscriber has
 * all of that. It ignores a port, brackets, a zone and surrounding spaces. Any other text is returned as it is.
 */
export function clientKey(address: string): string {
  const host = address.replace(/^[ \t]+|(?<![ \t])[ \t]+$/g, '');
  const bare = (host.startsWith('[') ? host.slice(1).split(']')[0]! : host).split('%')[0]!;
  const ip = [bare, bare.slice(0, Math.max(0, bare.lastIndexOf(':')))].find((text) => isIP(text));
  if (!ip || isIP(ip) === 4) return ip ?? address;
  const canonical = new URL(`http://[${ip}]`).hostname.slice(1, -1);
  const [head = [], tail = []] = canonical.split('::').map((part) => part.split(':').filter(Boolean));
  const groups = [...head, ...Array<string>(8 - head.length - tail.length).fill('0'), ...tail];
  if (groups.slice(0, 6).join(':') === '0:0:0:0:0:ffff') {
    return groups.slice(6).flatMap((group) => [parseInt(group, 16) >> 8, parseInt(group, 16) & 255]).join('.');
  }
  return `${groups.slice(0, 4).join(':').replace(/(^|:)0(:0)*$/, '')}::/64`;
}

/** Returns the function that decides whether a request may pass. */
function gate<Request extends { ip?: string | undefined }>(limiter: Limiter, o: RateLimitOptions<Request>) {
  if (typeof limiter?.take !== 'function') throw new TypeError('the middleware takes a limiter: evald.limiter(...)');
  const { log = new Log(), label = 'rl' } = limiter; // a stand-in has neither
  const guard = new Guard(log, `the rate limit ${label} cannot be checked`, o.timeout);
  const address = (request: Request) => {
    if (request.ip) return clientKey(request.ip);
    // A closed socket has no address, and a caller must not escape the limit by hanging up.
    if ((request as { socket?: { destroyed?: boolean } }).socket?.destroyed) return 'closed';
    log.failure('requests share one rate limit', 'they have no address; trust your proxy or pass a key');
    return 'unknown';
  };
  const checker = limiter.sheddable?.() ?? limiter;
  const take = async (id: string, cost: number) => {
    try {
      return await checker.take(id, cost);
    } catch (error) {
      if (!refusesWrites(error)) throw error;
      return limiter.countLocally(id, cost, error);
    }
  };
  return async (request: Request): Promise<Answer> => {
    const id = (o.key ?? address)(request);
    if (id === undefined) return { status: 200, headers: {} };
    const cost = o.cost?.(request) ?? 1;
    try {
      const d = await guard.run(() => take(id, cost), { id, probe: () => take(id, 0) });
      return { status: d.allowed ? 200 : 429, headers: headers(d) };
    } catch (error) {
      if (error instanceof OverloadedError) return { status: 503, headers: {} };
      if (!isOutage(error)) throw error;
      return { status: o.onError?.(error, request) === false ? 503 : 200, headers: {} };
    }
  };
}

const words = { 429: 'Too Many Requests', 503: 'Service Unavailable' };

interface ExpressResponse {
  set(headers: Record<string, string>): unknown;
  status(code: number): { send(body: string): unknown };
}

/** Middleware for Express. */
export function rateLimit<Request extends { ip?: string | undefined }>(limiter: Limiter, options: RateLimitOptions<Request> = {}) {
  const decide = gate(limiter, options);
  return async (request: Request, response: ExpressResponse, next: (error?: unknown) => void): Promise<void> => {
    let answer: Answer;
    try {
      answer = await decide(request);
    } catch (error) {
      return next(error); // Express 4 does not handle a rejected promise
    }
    response.set(answer.headers);
    if (answer.status === 200) next();
    else response.status(answer.status).send(words[answer.status]);
  };
}

interface FastifyReply {
  headers(values: Record<string, string>): unknown;
  code(status: number): { send(body: string): unknown };
}

/** A hook for Fastify: `app.addHook('onRequest', fastifyRateLimit(limiter))`. */
export function fastifyRateLimit<Request extends { ip?: string | undefined }>(limiter: Limiter, options: RateLimitOptions<Request> = {}) {
  const decide = gate(limiter, options);
  return async (request: Request, reply: FastifyReply): Promise<unknown> => {
    const answer = await decide(request);
    reply.headers(answer.headers);
    return answer.status === 200 ? undefined : reply.code(answer.status).send(words[answer.status]);
  };
}
