import type { FreezeEnvironment } from '../../rdd/lineage/freeze.ts'
import type { QuerySettings } from '../../rdd/plan/fragment.ts'
import type { QueryFiles } from '../execution/query-files.ts'
import type { Workers } from '../planner/steps/locality.ts'
import type { ActionContext } from '../planner/steps/step-runner.ts'
import type { SqlTuning } from '../planner/steps/tuning.ts'
import type { NamedTables } from '../sources/catalog/named-tables.ts'
import type { ConnectionState } from '../sources/connection-state.ts'
import type { TextSources } from '../sources/text-sources.ts'
import type { Store } from './computed-source.ts'
import type { Pins } from './pins.ts'
import type { CostSpec } from './udf-costs.ts'

/** A query as it was given, and the context that can run it. */
export interface QuerySpec {
  text: string
  parameters: ReadonlyMap<string, unknown>
  settings: QuerySettings
  timedUdfs: CostSpec['timedUdfs']
  /** Its time zone is not UTC. */
  isZoned: boolean
  tuning: SqlTuning
  tables: NamedTables
  /** Set if it reads some values of files as text. */
  textSources: TextSources | undefined
  /** Its sources get the columns of all their files, whatever the action. */
  mergesSchema?: boolean
  /** Only its DataFrames do. */
  mergesFrames?: boolean
  /** Without them, each binding reads the clock. */
  clocks: Pins['clocks'] | undefined
  days: Pins['days'] | undefined
  /** The time zone of the submitted program, unless it is UTC or the query names its own. */
  runZone: string | undefined
  environment: FreezeEnvironment & {
    connection: ConnectionState
    queryFiles: QueryFiles
    hasShortPath: boolean
    onWarning: (text: string) => void
    integers?: 'bigint' | 'number' | undefined
  }
  workers: (action: ActionContext) => Promise<Workers>
  store: Store
}
