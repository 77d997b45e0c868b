import { Pool } from 'pg'

export interface Customer {
  id: number
  name: string
  plan: string
}

/** A pool cannot be serialized, so each worker runs this module and has its own. */
export const pool = new Pool({
  connectionString: process.env['DATABASE_URL'],
  max: 2,
  connectionTimeoutMillis: 10_000,
  query_timeout: 60_000,
  allowExitOnIdle: true,
})

// Without a listener, the loss of an idle connection would end the process.
pool.on('error', error => console.error(`lost a connection to PostgreSQL: ${error.message}`))

export async function findCustomers(ids: number[]): Promise<Customer[]> {
  const { rows } = await pool.query<Customer>('select id, name, plan from customers where id = any($1)', [
    ids,
  ])
  return rows
}
