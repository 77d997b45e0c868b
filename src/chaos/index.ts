/**
 * Jepsen-style testing: clients record a history of file operations while faults are injected, and a checker tests it for
 * linearizability. Read `operation.ts`, `linearizability.ts` and `namespace-model.ts` first.
 */
export { HistoryRecorder, readHistory } from './history.ts'
export { checkLinearizable } from './linearizability.ts'
export type { CheckResult } from './linearizability.ts'
export { namespaceModel } from './namespace-model.ts'
export type { Operation } from './operation.ts'
export { registerModel } from './register-model.ts'
export { setModel } from './set-model.ts'
export { describeCheck, describeOperation } from './describe.ts'
export { lostFiles, NamespaceLoad, wrongReads } from './namespace-load.ts'
