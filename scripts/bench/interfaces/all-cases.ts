import type { Cases } from './case.ts'
import { COMMAND_CASES } from './command-cases.ts'
import { FILE_CASES } from './file-cases.ts'
import { DRAIN_CASES, MESH_CASES } from './mesh-cases.ts'
import { RDD_CASES } from './rdd-cases.ts'
import { ROUTE_CASES } from './route-cases.ts'
import { SQL_CASES } from './sql-cases.ts'
import { STATISTIC_CASES } from './statistic-cases.ts'

/** A drain copies the inputs of all earlier cases, so it comes first. The last commands restart a peer. */
export const CASES: Cases = {
  ...DRAIN_CASES,
  ...FILE_CASES,
  ...RDD_CASES,
  ...SQL_CASES,
  ...STATISTIC_CASES,
  ...MESH_CASES,
  ...ROUTE_CASES,
  ...COMMAND_CASES,
}
