import { below, pick, type Random } from '../../src/base/random.ts'
import { PostgresError } from '../../src/postgres/errors.ts'
import { ScramExchange } from '../../src/postgres/scram.ts'
import { SessionState } from '../../src/postgres/session/session-state.machine.ts'
import { parseScript } from '../../src/postgres/statements/parse-script.ts'
import type { StateChange, Statement } from '../../src/postgres/statements/statement.ts'
import { parameterOf } from '../../src/postgres/values/parameters.ts'
import { SCALARS } from '../../src/postgres/values/types.ts'
import { parseMessage, parseStartup } from '../../src/postgres/wire/client-messages.ts'
import { cstring, int16, int32, list, sized } from '../../src/postgres/wire/encoding.ts'
import { damaged } from './fuzz-input.ts'
import type { FuzzTarget } from './target.ts'

const STATEMENTS = [
  'begin read only',
  'set transaction isolation level repeatable read',
  'savepoint a',
  'rollback to a',
  'release a',
  'commit and chain',
  'rollback',
  "set local time zone E'UTC'",
  'declare c binary cursor with hold for with w(a) as (select $1) select * from public.t, w',
  'fetch forward 5 from c',
  "copy public.t (a, b) to stdout with (format csv, header, null 'x')",
  "select pg_catalog.set_config('jit', $1, false) as a, 1",
]
const VALUES = [
  Buffer.from('{"a\\"",NULL, 1.5e3}'),
  Buffer.from('2026-01-01 10:00:00+01 BC'),
  Buffer.concat([1, 0, 23, 1, 1, 4, 7].map(int32)),
  Buffer.concat([2, 0, 0, 4, 12, 5000].map(int16)),
  Buffer.alloc(8, 0xf0),
]

function refusesOrAccepts(parse: () => unknown): void {
  try {
    parse()
  } catch (error) {
    if (!(error instanceof PostgresError)) throw error
  }
}

function changesState(statement: Statement): statement is StateChange {
  return ['begin', 'commit', 'rollback', 'savepoint', 'release', 'rollback-to', 'set'].includes(
    statement.kind,
  )
}

function playScript(random: Random): void {
  const script = Array.from({ length: 8 }, () => pick(random, STATEMENTS)).join(';')
  const state = new SessionState([])
  for (const statement of parseScript(Buffer.from(damaged(random, Buffer.from(script))).toString())) {
    if (statement.kind === 'refused') state.onError()
    else if ('query' in statement) state.onQuery()
    else if (changesState(statement)) refusesOrAccepts(() => state.apply(statement))
    state.assertInvariants()
  }
}

/** Whatever a client sends fails only with an error for that client, and leaves its session consistent. */
export const postgresMessages: FuzzTarget = {
  name: 'postgres',
  play(random) {
    const fuzzed = (...parts: Buffer[]): Uint8Array => damaged(random, Buffer.concat(parts))
    const bodies = {
      Q: [cstring('select 1')],
      P: [cstring('s'), cstring('select $1'), list([23], int32)],
      B: [cstring(''), cstring('s'), list([1, 0], int16), list([int32(5), null], sized), list([1], int16)],
      D: [cstring('Ss')],
      E: [cstring(''), int32(10)],
    }
    for (const [type, parts] of Object.entries(bodies))
      refusesOrAccepts(() => parseMessage(type, fuzzed(...parts)))
    refusesOrAccepts(() => parseStartup(fuzzed(int32(3 << 16), ...['user', 'ann', ''].map(cstring))))
    refusesOrAccepts(() => new ScramExchange(Buffer.from(fuzzed(Buffer.from('n,,n=,r=abc'))).toString(), ''))
    const { oid, arrayOid } = pick(random, Object.values(SCALARS))!
    const format = below(random, 2) === 0 ? 'text' : 'binary'
    for (const each of [oid, arrayOid])
      refusesOrAccepts(() => parameterOf(each, { format, bytes: fuzzed(pick(random, VALUES)!) }))
    playScript(random)
  },
}
