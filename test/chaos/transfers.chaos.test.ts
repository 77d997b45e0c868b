import { afterAll, expect, test } from 'vitest'
import {
  below,
  hasCode,
  ignoring,
  seededRandom,
  shuffled,
  sleep,
  toWire,
  type Random,
} from '../../src/base/index.ts'
import type { Mesh } from '../../src/node/index.ts'
import { ChaosRounds, ROUNDS } from '../support/chaos/chaos-rounds.ts'
import { useCluster } from '../support/cluster/use-cluster.ts'
import { waitFor } from '../support/wait-for.ts'

const ACCOUNTS = 40
const BALANCE = 1_000
const TOTAL = ACCOUNTS * BALANCE
const TELLERS = 3
/** Transfers that are acknowledged before the fault, and again after it. */
const TRANSFERS = 4
const PROGRESS_MS = 240_000
/** The id of the empty accounts that one writer opens without a pause, and that the keeper deletes. */
const VISITOR = -1

const cluster = useCluster(5)
const report = new ChaosRounds()
afterAll(() => console.log(`\n${report.table()}`))

interface Transfer {
  /** The id of an empty account that the same MERGE opens. It shows whether the transfer took effect. */
  receipt: number
  from: number
  to: number
  amount: number
  /** Set once it is acknowledged. */
  version?: number
  error?: unknown
}

interface Commit {
  version: number
  operation: string
  /** The version that a RESTORE went back to. */
  restored: number | null
}

/** Clients that transfer amounts, open accounts, maintain and restore the table and read its total, until they are stopped. */
class Bank implements AsyncDisposable {
  readonly transfers: Transfer[] = []
  /** The versions of the acknowledged appends. */
  readonly appends: number[] = []
  readonly errors: unknown[] = []
  /** Those of the latest version, read while the others write. */
  readonly totals: number[] = []
  readonly #table: string
  readonly #loops: Promise<void>[]
  #maintenanceRuns = 0
  #restoreRuns = 0
  #isStopped = false

  /** @param vacuum The statement that the keeper runs after each OPTIMIZE. */
  constructor(table: string, keeper: Mesh, tellers: readonly Mesh[], vacuum: string, random: Random) {
    this.#table = table
    this.#loops = [
      ...tellers.map(mesh => {
        const own = seededRandom(below(random, 2 ** 31))
        return this.#repeat(() => this.#transfer(mesh, own))
      }),
      this.#repeat(async () => {
        await keeper.execute(`optimize ${table}; delete from ${table} where id = ${VISITOR}; ${vacuum}`)
        this.#maintenanceRuns++
      }),
      this.#repeat(async () => {
        const { version } = await tellers[0]!.execute(`insert into ${table} values (${VISITOR}, 0)`)
        this.appends.push(version!)
      }, 0),
      this.#repeat(() => this.#restore(tellers[1]!), 2_000),
      this.#repeat(async () => void this.totals.push(await totalOf(keeper, table))),
    ]
  }

  async #repeat(work: () => Promise<void>, pauseMs = 500): Promise<void> {
    while (!this.#isStopped) {
      try {
        await work()
        await sleep(pauseMs)
      } catch (error) {
        this.errors.push(error)
        await sleep(500)
      }
    }
  }

  /** Undoes the latest transfer and all that followed it. VACUUM may be removing the files that this needs. */
  async #restore(mesh: Mesh): Promise<void> {
    const version = Math.max(1, ...this.transfers.map(transfer => transfer.version ?? 0)) - 1
    await mesh.execute(`restore ${this.#table} version as of ${version}`).catch(ignoring('NOT_FOUND'))
    this.#restoreRuns++
  }

  async #transfer(mesh: Mesh, random: Random): Promise<void> {
    const from = below(random, ACCOUNTS)
    const to = (from + 1 + below(random, ACCOUNTS - 1)) % ACCOUNTS
    const transfer: Transfer = {
      receipt: ACCOUNTS + this.transfers.length,
      from,
      to,
      amount: 1 + below(random, 100),
    }
    this.transfers.push(transfer)
    try {
      const { version } = await mesh.execute(
        `merge into ${this.#table} a using (values ($1::int, -$3::int), ($2::int, $3::int), ($4::int, 0)) m(id, amount)
         on a.id = m.id
         when matched then update set balance = a.balance + m.amount
         when not matched then insert values (m.id, 0)`,
        { values: [from, to, transfer.amount, transfer.receipt] },
      )
      transfer.version = version!
    } catch (error) {
      transfer.error = error
      throw error
    }
  }

  get acknowledged(): number {
    return this.transfers.filter(({ version }) => version !== undefined).length
  }

  async advance(): Promise<void> {
    const counts = (): number[] => [
      this.#maintenanceRuns,
      this.#restoreRuns,
      this.appends.length,
      this.totals.length,
    ]
    const [transfers, before] = [this.acknowledged + TRANSFERS, counts()]
    await waitFor(
      'transfers, maintenance, restores, appends and reads',
      () => {
        if (this.acknowledged >= transfers && counts().every((count, at) => count > before[at]!)) return true
        throw this.errors.at(-1) ?? new Error('none has failed')
      },
      PROGRESS_MS,
    )
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#isStopped = true
    await Promise.all(this.#loops)
  }
}

async function totalOf(mesh: Mesh, from: string): Promise<number> {
  return (await mesh.sql<{ total: number }>(`select sum(balance)::int as total from ${from}`).first()).total
}

/** Newest first. */
async function historyOf(mesh: Mesh, table: string): Promise<Commit[]> {
  const history = (await mesh.execute(`describe history ${table}`)).table!
  const columns = `version::int as version, operation, operationParameters['version']::int as restored`
  return await mesh
    .sql<Commit>(`select ${columns} from history order by version desc`, { tables: { history } })
    .collect()
}

/** The commits that no RESTORE has undone. */
function inEffect(history: readonly Commit[]): Commit[] {
  let newest = Infinity
  return history.filter(({ version, restored }) => {
    if (version > newest) return false
    newest = restored ?? version
    return true
  })
}

/** A DELETE removes exactly the accounts that were opened before its commit. */
async function auditAppends(mesh: Mesh, table: string, history: Commit[], { appends }: Bank): Promise<void> {
  const writes = history.filter(({ version, operation }) => version > 0 && operation === 'WRITE')
  expect(new Set(appends).size).toBe(appends.length)
  expect(writes.map(({ version }) => version)).toEqual(expect.arrayContaining(appends))
  const commits = inEffect(history)
  const deletedAt = commits.find(({ operation }) => operation === 'DELETE')?.version ?? 0
  const expected = commits.filter(commit => commit.version > deletedAt && writes.includes(commit))
  expect(await mesh.sql(`from ${table} where id = ${VISITOR}`).count()).toBe(expected.length)
}

/** The total alone would not show a lost or repeated transfer. */
async function auditBalances(
  mesh: Mesh,
  table: string,
  history: Commit[],
  { transfers }: Bank,
): Promise<void> {
  const versions = new Set(inEffect(history).map(({ version }) => version))
  const rows = await mesh
    .sql<{ id: number; balance: number }>(`from ${table} where id >= 0 order by id`)
    .collect()
  // Only a transfer whose outcome is reported as unknown may have taken effect without an acknowledgement.
  const applied = transfers.filter(({ version, error, receipt }) =>
    version === undefined
      ? hasCode(error, 'UNKNOWN_OUTCOME') && rows.some(({ id }) => id === receipt)
      : versions.has(version),
  )
  const expected = Array.from({ length: ACCOUNTS }, (_, id) => ({ id, balance: BALANCE }))
  for (const { receipt, from, to, amount } of applied) {
    expected[from]!.balance -= amount
    expected[to]!.balance += amount
    expected.push({ id: receipt, balance: 0 })
  }
  expect(rows).toEqual(expected)
}

async function auditVersions(
  mesh: Mesh,
  table: string,
  history: Commit[],
  mayBeVacuumed: boolean,
): Promise<void> {
  for (const [age, { version, operation }] of history.entries()) {
    // The many appends add only empty accounts.
    if (age > 0 && operation === 'WRITE') continue
    const total = await totalOf(mesh, `${table} at (version => ${version})`).catch((error: unknown) => {
      if (!(mayBeVacuumed && age > 0 && hasCode(error, 'NOT_FOUND'))) throw error
    })
    expect(total ?? TOTAL, `version ${version}`).toBe(TOTAL)
  }
}

test('every table version has the same total when peers are killed during MERGE, RESTORE, VACUUM and steady appends', async () => {
  const failures = await report.run(
    'kill peers during transfers between accounts',
    Math.ceil(ROUNDS / 4),
    async ({ round, random, took }) => {
      const table = `accounts_${round}`
      const attached = shuffled(random, cluster().running()).slice(0, 1 + TELLERS)
      await using stack = new AsyncDisposableStack()
      const clients: Mesh[] = []
      for (const peer of attached) clients.push(stack.use(await cluster().connect(peer)))
      const [keeper, ...tellers] = clients
      await keeper!.execute(
        `create table ${table} as select id::int as id, ${BALANCE} as balance from range(${ACCOUNTS}) t(id)`,
      )
      // Half of the rounds retain all versions for the audit. In the others, VACUUM removes files that are being read or restored.
      const retainsAll = round % 4 >= 2
      const vacuum = `vacuum ${table} retain ${retainsAll ? 24 : 0} hours`
      await using bank = new Bank(table, keeper!, tellers, vacuum, random)
      await bank.advance()
      await sleep(below(random, 500))
      await (round % 2 === 1 ? await cluster().leader() : attached[below(random, attached.length)]!).kill()
      const killedMs = performance.now()
      await bank.advance()
      took(`${TRANSFERS} transfers after the kill`, performance.now() - killedMs)
      await bank[Symbol.asyncDispose]()
      console.log(`round ${round}: ${bank.acknowledged} of ${bank.transfers.length} transfers acknowledged`)
      for (const error of bank.errors) console.log(`  ${String(error)}`)
      const auditor = stack.use(await cluster().connect())
      expect(new Set(bank.totals)).toEqual(new Set([TOTAL]))
      const history = await historyOf(auditor, table)
      const restores = history.filter(({ operation }) => operation === 'RESTORE')
      console.log(`  ${bank.appends.length} appends, ${restores.length} restores`)
      await auditBalances(auditor, table, history, bank)
      await auditAppends(auditor, table, history, bank)
      await auditVersions(auditor, table, history, !retainsAll)
      const codes = bank.errors.map(error => toWire(error).code)
      // NOT_FOUND would mean a broken table, and WRITE_CONFLICT a starved statement.
      const forbidden = ['BAD_CONTENT', 'SQL_INVALID', 'INTERNAL', 'NOT_FOUND', 'WRITE_CONFLICT']
      expect(codes.filter(code => forbidden.includes(code))).toEqual([])
    },
    () => cluster().heal(),
  )
  expect(failures).toEqual([])
})
