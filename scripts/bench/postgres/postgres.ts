import type { Figures } from '../figures.ts'
import { dialects } from './dialects.ts'
import { protocols } from './protocols.ts'
import { library, memory, smallQueries } from './small-queries.ts'
import { viewers } from './viewers.ts'

export const POSTGRES_PARTS = ['protocols', 'small', 'library', 'viewers', 'memory', 'dialects'] as const

export interface PostgresOptions {
  postgresParts: (typeof POSTGRES_PARTS)[number][]
  rounds: number
  queryCount: number
  tpch?: string | undefined
}

/** What the queries of dashboards cost. Each part has a mesh of its own. */
export async function postgres(figures: Figures, options: PostgresOptions): Promise<void> {
  const parts = { protocols, small: smallQueries, library, viewers, memory, dialects }
  for (const part of options.postgresParts) await parts[part](figures, options)
}
