import { LocalCounts } from './local.js';
import { Watchdog } from './watchdog.js';

/** Receives warnings. `console`, pino and winston fit. */
export interface Logger {
  warn(message: string): unknown;
}

/** The same failure is logged at most once in so many ms. */
const INTERVAL = 10_000;

/** The warnings of one `Evald`, the watchdog that finds its outages, and the requests that its server could not count. */
export class Log {
  readonly watchdog = new Watchdog();
  readonly localCounts = new LocalCounts();
  private readonly failures = new Map<string, number>();

  /** `isServerFull` tells whether the server is at maxclients. */
  constructor(
    private readonly logger: Logger = console,
    readonly isServerFull = async () => false,
  ) {}

  warn(message: string): void {
    this.logger.warn(`evald: ${message}`);
  }

  failure(message: string, error: unknown): void {
    const now = performance.now();
    if (now - (this.failures.get(message) ?? -Infinity) < INTERVAL) return;
    this.failures.set(message, now);
    this.logger.warn(`evald: ${message}: ${String(error)}`);
  }
}
