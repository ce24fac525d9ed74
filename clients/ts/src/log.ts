import { Watchdog } from './watchdog.js';

/** Receives warnings. `console`, pino and winston fit. */
export interface Logger {
  warn(message: string): unknown;
}

/** The same failure is logged at most once in so many ms. */
const INTERVAL = 10_000;

/** The warnings of one `Evald`, and the watchdog that finds its outages. */
export class Log {
  readonly watchdog = new Watchdog();
  private readonly instances = new Map<string, number>();
  private readonly failures = new Map<string, number>();

  /** `isServerFull` tells whether the server is at maxclients. */
  constructor(
    private readonly logger: Logger = console,
    readonly isServerFull = async () => false,
  ) {}

  /** Counts an instance without a name, and warns about the second of its kind. */
  instance(kind: string, name: string | undefined): void {
    if (name) return;
    const count = (this.instances.get(kind) ?? 0) + 1;
    this.instances.set(kind, count);
    if (count === 2) {
      this.logger.warn(`evald: a second ${kind} without a name shares its keys with the first; give each a name with { name: '...' }`);
    }
  }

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
