import type { Figures } from '../figures.ts'
import { protocols } from './protocols.ts'
import { library, memory, smallQueries } from './small-queries.ts'
import { viewers } from './viewers.ts'

export const POSTGRES_PARTS = ['protocols', 'small', 'library', 'viewers', 'memory'] as const

export interface PostgresOptions {
  postgresParts: (typeof POSTGRES_PARTS)[number][]
  rounds: number
  queryCount: number
}

/** What the queries of dashboards cost. Each part has a mesh of its own. */
export async function postgres(figures: Figures, options: PostgresOptions): Promise<void> {
  const parts = { protocols, small: smallQueries, library, viewers, memory }
  for (const part of options.postgresParts) await parts[part](figures, options)
}
