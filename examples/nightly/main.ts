import type { ShoalContext } from 'shoal'
import { findCustomers, pool } from './database.ts'
import { nightly } from './pipeline.ts'

export default async function (mesh: ShoalContext): Promise<void> {
  // Fail before the first write if the database is unreachable.
  await pool.query('select from customers limit 1')
  await nightly(mesh, { findCustomers, log: console.log })
}
