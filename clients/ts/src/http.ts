/**
 * Rate limits and sessions for web servers: `rateLimit` for Express, `fastifyRateLimit` for Fastify, and `sessionStore` for
 * express-session. Nothing here imports these packages; it fits their types.
 */
import type { Decision, Limiter } from './index.js';

export { sessionStore, type SessionStore } from './store.js';

export interface RateLimitOptions<Request> {
  /** Who is limited; undefined means no limit. By default the address of the connection, as the framework tells it. */
  key?: (request: Request) => string | undefined;
  /** What a request costs: 1. */
  cost?: (request: Request) => number;
  /** Called when the limit could not be asked. The request passes, unless this returns false: then it gets 503. */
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

async function decide<Request extends { ip?: string | undefined }>(limiter: Limiter, o: RateLimitOptions<Request>, request: Request): Promise<Answer> {
  const id = o.key ? o.key(request) : request.ip;
  if (id === undefined) return { status: 200, headers: {} };
  try {
    const d = await limiter.take(id, o.cost?.(request) ?? 1);
    return { status: d.allowed ? 200 : 429, headers: headers(d) };
  } catch (error) {
    return { status: o.onError?.(error, request) === false ? 503 : 200, headers: {} };
  }
}

const words = { 429: 'Too Many Requests', 503: 'Service Unavailable' };

interface ExpressResponse {
  set(headers: Record<string, string>): unknown;
  status(code: number): { send(body: string): unknown };
}

/** Middleware for Express. */
export function rateLimit<Request extends { ip?: string | undefined }>(limiter: Limiter, options: RateLimitOptions<Request> = {}) {
  return async (request: Request, response: ExpressResponse, next: () => void): Promise<void> => {
    const answer = await decide(limiter, options, request);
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
  return async (request: Request, reply: FastifyReply): Promise<unknown> => {
    const answer = await decide(limiter, options, request);
    reply.headers(answer.headers);
    return answer.status === 200 ? undefined : reply.code(answer.status).send(words[answer.status]);
  };
}
