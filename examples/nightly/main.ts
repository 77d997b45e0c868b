import { randomUUID } from 'node:crypto'
import { currentRun, type ShoalContext } from 'shoal'
import { findCustomers, pool } from './database.ts'
import { daysOf } from './days.ts'
import { nightly } from './pipeline.ts'

export default async function (mesh: ShoalContext, args: string[]): Promise<void> {
  // A run that is restarted after midnight must load the same day, so the clock is used only under `shoal run`.
  const { id, scheduledAt } = currentRun() ?? { id: randomUUID(), scheduledAt: new Date() }
  const days = daysOf(args, scheduledAt)
  // Fail before the first write if the database is unreachable.
  await pool.query('select from customers limit 1')
  await nightly(mesh, { days, runId: id, findCustomers, log: console.log })
}
