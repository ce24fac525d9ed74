import { ConflictError } from './errors.js';
import { text as textOf, type Leaderboard, type watchOptions } from './functions.js';
import { tagged } from './keys.js';

export interface BoardOptions {
  /** Which score is best: the highest ('desc', as is the default) or the lowest. */
  order?: 'desc' | 'asc';
  /** For scores 9, 7, 7, 5: ordinal ranks are 1 2 3 4 (the default), competition 1 2 2 4, dense 1 2 2 3. */
  ranks?: 'ordinal' | 'competition' | 'dense';
  /** Who of equal scores comes first: by the member's name (the default), or whoever got there first. */
  ties?: 'name' | 'first';
  /**
   * Members the board keeps; any number unless it is given. It forgets the scores of all others, so such a board refuses `incr` and
   * `worst`. For those, leave it out and call `functions.leaderboard.lbTrim` when the period is over.
   */
  cap?: number;
  /** When the whole board goes. */
  expireAt?: Date;
}

export interface Row {
  rank: number;
  member: string;
  score: number;
  /** What `submit` was given to keep with the member. */
  meta: string | null;
}

type Keys = { board: string; info: string; scores?: string };

/**
 * A leaderboard. Boards of one group can be written together. The first score makes the board, with its options. If `order`
 * or `ties` contradicts an existing board, calls throw ConflictError.
 */
export class Board {
  /** @internal */
  readonly keys: Keys;
  /** The key that the name gives. If it can also be a key of another board, it is used only by a board that exists there. */
  private readonly plain: string;
  /** Nothing is left to check: the board is under `keys`, and neither order nor ties are stated. */
  private opened: boolean;

  constructor(
    private readonly functions: Leaderboard,
    group: string,
    private readonly name: string,
    private readonly options: BoardOptions = {},
  ) {
    name = textOf(name);
    const ambiguous = /:(info|scores)$/.test(name);
    this.plain = `${tagged('lb', group)}:${name}`;
    this.keys = this.keysOf(ambiguous ? `${tagged('lb', group)}(${name})` : this.plain);
    this.opened = !ambiguous && !options.order && !options.ties;
  }

  /** Makes the board or, if it is there, gives it these options. The first score makes it too, but no other call changes its options. */
  async create(): Promise<void> {
    await this.functions.lbCreate(this.creation(await this.locate()));
  }

  /** Submits a score; by default only a better one counts. Ranks are null when there is none. */
  async submit(member: string, score: number, { op = 'best', meta }: { op?: 'best' | 'worst' | 'set' | 'incr'; meta?: string } = {}) {
    const submit = (keys: Keys) => this.functions.lbSubmit({ ...keys, member, score, op, ...(meta !== undefined && { meta }) });
    const r = await this.made(submit, true);
    return { applied: r.applied, score: r.score, rank: place(r.rank), previous: place(r.previous), total: r.total };
  }

  /** The first rows. */
  async top(count = 10): Promise<Row[]> {
    return (await this.made((keys) => this.functions.lbTop({ ...keys, count }))).rows;
  }

  /**
   * Yields the first rows, and again whenever they change, until the loop is left or `signal` aborts. A caller that is slow gets
   * only the newest. It needs evald, and a connection of its own, which it opens again after a failover or a slot move.
   */
  async *watch(count = 10, options: watchOptions = {}): AsyncGenerator<Row[], void, undefined> {
    const keys = await this.made((keys) => this.functions.lbTop({ ...keys, count }).then(() => keys));
    let seen = '';
    for await (const { rows } of this.functions.watchLbTop({ ...keys, count }, options)) {
      // Perhaps only the number of members has changed.
      const text = JSON.stringify(rows.map((row) => ({ ...row, score: String(row.score) })));
      if (text !== seen) yield rows;
      seen = text;
    }
  }

  /** Rows from an offset on, and how many members there are. */
  page(offset: number, count: number): Promise<{ total: number; rows: Row[] }> {
    return this.made((keys) => this.functions.lbPage({ ...keys, offset, count }));
  }

  /** The rows around a member; null if it is not on the board. */
  async around(member: string, before = 5, after = 5): Promise<{ total: number; index: number; rows: Row[] } | null> {
    const r = await this.made((keys) => this.functions.lbAround({ ...keys, member, before, after }));
    return r.index < 0 ? null : r;
  }

  /** A member's rank, score and the share of the others that have a worse score, 0 to 1; null if it is not on the board. */
  async rank(member: string): Promise<{ rank: number; score: number; total: number; beats: number } | null> {
    const r = await this.made((keys) => this.functions.lbRank({ ...keys, member }));
    return r.score === null ? null : { rank: r.rank, score: r.score, total: r.total, beats: r.beats / 10_000 };
  }

  /** The `beats` of `rank` alone; null if the member is not on the board. */
  async strictlyBeats(member: string): Promise<number | null> {
    const share = await this.made((keys) => this.functions.lbBeats({ ...keys, member }));
    return share < 0 ? null : share / 10_000;
  }

  /** Removes members, and returns how many there were. */
  remove(...members: string[]): Promise<number> {
    return this.made((keys) => this.functions.lbRemove({ ...keys, members })).catch((error: unknown) => {
      if (!isMissing(error)) throw error;
      return 0;
    });
  }

  /**
   * Makes a call again if the board had no options: then it has not run. In between it adopts a plain sorted set, or makes the board
   * if the call adds a score.
   */
  private async made<T>(call: (keys: Keys) => Promise<T>, addsScore = false): Promise<T> {
    try {
      return await this.checked(call);
    } catch (error) {
      if (!isMissing(error)) throw error;
    }
    const at = await this.locate();
    if (at.found ? !at.found.order : addsScore) {
      await this.functions.lbCreate({ ...this.creation(at), replace: false });
    }
    return this.checked(call);
  }

  /** The arguments of lb_create. An order or ties that are not stated stay the board's own. */
  private creation({ keys, found }: Awaited<ReturnType<Board['locate']>>) {
    const { order = found?.order ?? 'desc', ranks = 'ordinal', ties = found?.ties ?? 'name', cap = 0, expireAt } = this.options;
    return { ...keys, order, ranks, ties, cap, expireAt: expireAt?.getTime() ?? 0 };
  }

  /** Makes a call, unless the board contradicts the options. */
  private async checked<T>(call: (keys: Keys) => Promise<T>): Promise<T> {
    const keys = this.opened ? this.keys : await this.open();
    try {
      return await call(keys);
    } catch (error) {
      if (!/BADARG keys: the ranks of /.test(String(error))) throw error;
      throw new ConflictError(`CONFLICT board ${this.name} has ${keys.scores ? 'no dense' : 'dense'} ranks`);
    }
  }

  private async open(): Promise<Keys> {
    const { keys, found } = await this.locate();
    if (!found?.order) return keys;
    const { order = found.order, ties = found.ties } = this.options;
    if (order !== found.order || ties !== found.ties) {
      throw new ConflictError(`CONFLICT board ${this.name} has order ${found.order} and ties ${found.ties}`);
    }
    // The board can be deleted or expire, and be made again with other options.
    this.opened = keys === this.keys && !this.options.order && !this.options.ties;
    return keys;
  }

  /** The keys under which the board exists or is to be made. */
  private async locate() {
    const found = await this.functions.lbInspect({ board: this.keys.board, info: this.keys.info });
    if (found || this.keys.board === this.plain) return { keys: this.keys, found };
    const keys = this.keysOf(this.plain);
    const other = this.plain.endsWith(':scores') && { other: this.plain.replace(/scores$/, 'info') };
    const plain = await this.functions.lbInspect({ board: keys.board, info: keys.info, ...other });
    return { keys: plain ? keys : this.keys, found: plain };
  }

  private keysOf(board: string): Keys {
    return { board, info: `${board}:info`, ...(this.options.ranks === 'dense' && { scores: `${board}:scores` }) };
  }
}

const isMissing = (error: unknown) => /NOBOARD /.test(String(error));
const place = (rank: number) => (rank < 0 ? null : rank);
