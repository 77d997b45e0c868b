import { afterAll, expect, test } from 'vitest'
import { below, hasCode, seededRandom, shuffled, sleep, toWire, type Random } from '../../src/base/index.ts'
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

const cluster = useCluster(5)
const report = new ChaosRounds()
afterAll(() => console.log(`\n${report.table()}`))

interface Transfer {
  /** The id of an empty account that the same MERGE opens. It shows whether the transfer took effect. */
  receipt: number
  from: number
  to: number
  amount: number
  isAcknowledged?: true
  error?: unknown
}

/** Clients that transfer amounts, maintain the table and read its total, until they are stopped. */
class Bank implements AsyncDisposable {
  readonly transfers: Transfer[] = []
  readonly errors: unknown[] = []
  /** Those of the latest version, read while the others write. */
  readonly totals: number[] = []
  readonly #table: string
  readonly #loops: Promise<void>[]
  #maintenanceRuns = 0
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
        // The new account gives OPTIMIZE a small file to merge.
        await keeper.execute(`insert into ${table} values (-1, 0); optimize ${table}; ${vacuum}`)
        this.#maintenanceRuns++
      }),
      this.#repeat(async () => void this.totals.push(await totalOf(keeper, table))),
    ]
  }

  async #repeat(work: () => Promise<void>): Promise<void> {
    while (!this.#isStopped) {
      await work().catch((error: unknown) => this.errors.push(error))
      // Without a pause, the writers would mostly make each other run again.
      await sleep(500)
    }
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
      await mesh.execute(
        `merge into ${this.#table} a using (values ($1::int, -$3::int), ($2::int, $3::int), ($4::int, 0)) m(id, amount)
         on a.id = m.id
         when matched then update set balance = a.balance + m.amount
         when not matched then insert values (m.id, 0)`,
        { values: [from, to, transfer.amount, transfer.receipt] },
      )
      transfer.isAcknowledged = true
    } catch (error) {
      transfer.error = error
      throw error
    }
  }

  get acknowledged(): number {
    return this.transfers.filter(({ isAcknowledged }) => isAcknowledged).length
  }

  async advance(): Promise<void> {
    const [transfers, runs, reads] = [
      this.acknowledged + TRANSFERS,
      this.#maintenanceRuns,
      this.totals.length,
    ]
    await waitFor(
      'transfers, maintenance and reads',
      () => {
        if (this.acknowledged >= transfers && this.#maintenanceRuns > runs && this.totals.length > reads)
          return true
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

/** The total alone would not show a lost or repeated transfer. */
async function auditBalances(mesh: Mesh, table: string, { transfers }: Bank): Promise<void> {
  const rows = await mesh
    .sql<{ id: number; balance: number }>(`from ${table} where id >= 0 order by id`)
    .collect()
  // Only a transfer whose outcome is reported as unknown may have taken effect without an acknowledgement.
  const applied = transfers.filter(
    ({ isAcknowledged, error, receipt }) =>
      isAcknowledged ?? (hasCode(error, 'UNKNOWN_OUTCOME') && rows.some(({ id }) => id === receipt)),
  )
  const expected = Array.from({ length: ACCOUNTS }, (_, id) => ({ id, balance: BALANCE }))
  for (const { receipt, from, to, amount } of applied) {
    expected[from]!.balance -= amount
    expected[to]!.balance += amount
    expected.push({ id: receipt, balance: 0 })
  }
  expect(rows).toEqual(expected)
}

async function auditVersions(mesh: Mesh, table: string, mayBeVacuumed: boolean): Promise<void> {
  const history = await mesh.execute<{ version: bigint }>(`describe history ${table}`)
  for (const [age, { version }] of (await history.table!.collect()).entries()) {
    const total = await totalOf(mesh, `${table} at (version => ${version})`).catch((error: unknown) => {
      if (!(mayBeVacuumed && age > 0 && hasCode(error, 'NOT_FOUND'))) throw error
    })
    expect(total ?? TOTAL, `version ${version}`).toBe(TOTAL)
  }
}

test('every table version has the same total when peers are killed during MERGE, OPTIMIZE and VACUUM', async () => {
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
      // Half of the rounds retain all versions for the audit. In the others, VACUUM removes files that are being read.
      const retainsAll = round % 4 < 2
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
      await auditBalances(auditor, table, bank)
      await auditVersions(auditor, table, !retainsAll)
      const codes = bank.errors.map(error => toWire(error).code)
      expect(codes.filter(code => ['BAD_CONTENT', 'SQL_INVALID', 'INTERNAL'].includes(code))).toEqual([])
    },
    () => cluster().heal(),
  )
  expect(failures).toEqual([])
})
