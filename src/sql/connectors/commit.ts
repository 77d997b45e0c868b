import { z } from 'zod'
import { hasCode, ShoalError } from '../../base/errors.ts'
import { sleep, withDeadline } from '../../base/time/deadline.ts'
import { CONNECTOR } from './config.ts'
import { Connection } from './connection/connection.ts'

/** SQL whose value changes when a server restarts or recovers from a crash. It may then reuse the ids of lost transactions. */
export const SERVER_RUN = `concat(
  extract(epoch FROM pg_postmaster_start_time()), ' ', extract(epoch FROM pg_stat_get_bgwriter_stat_reset_time()))`

const transaction = z.object({ id: z.string(), run: z.string() })

/**
 * Commits the open transaction. If the answer is lost, it asks the server for the outcome over a new connection.
 * @throws POSTGRES_FAILED or the signal's reason if nothing was written; UNKNOWN_OUTCOME
 */
export async function commit(connection: Connection): Promise<void> {
  const [own] = await connection.rows(transaction, `SELECT txid_current()::text AS id, ${SERVER_RUN} AS run`)
  try {
    await connection.end('COMMIT')
  } catch (error) {
    // The server has answered, as when a deferred constraint fails.
    if (hasCode(error, 'POSTGRES_FAILED') && error.details.transient === false) throw error
    await connection[Symbol.asyncDispose]()
    const status = await statusOf(connection, own!)
    if (status === 'aborted') throw error
    if (status === 'committed') return
    const what = `the save to ${connection.target}`
    throw new ShoalError(
      'UNKNOWN_OUTCOME',
      { what },
      `${what} lost its connection during COMMIT, and the server has not told the outcome. It has all rows or none: ` +
        `look for them, or repeat the save if it has a txnVersion`,
    )
  }
}

/** It ignores the caller's signal, because even a cancelled save must say whether it has taken effect. */
async function statusOf(
  { address, target }: Connection,
  { id, run }: z.infer<typeof transaction>,
): Promise<string | null> {
  const sql = `SELECT CASE WHEN ${SERVER_RUN} = $2 THEN txid_status($1) END AS status`
  using deadline = withDeadline('asking for the outcome', CONNECTOR.outcomeTimeoutMs)
  for (let attempt = 0; attempt < CONNECTOR.outcomeAttempts && !deadline.aborted; attempt++) {
    await sleep(attempt * CONNECTOR.outcomePauseMs)
    try {
      await using connection = await Connection.open(address, target, deadline)
      const [row] = await connection.rows(z.object({ status: z.string().nullable() }), sql, [id, run])
      if (row!.status !== 'in progress') return row!.status
    } catch (error) {
      if (!deadline.aborted && !hasCode(error, 'POSTGRES_FAILED')) throw error
    }
  }
  return null
}
