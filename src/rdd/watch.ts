/** The entry point for tools that observe jobs but run none: job events, their views and related messages. */
export { declareNoProgram, useCallerStacks } from './call-site.ts'
export { JOB_EVENTS, QUERIES } from './config.ts'
export { detachedDirectory, finishedParts, partsDirectory, resumeAdvice } from './plan/detached-job.ts'
export {
  cut,
  jobQuery,
  type QueryPlan,
  type QueryReport,
  type QueryStep,
  type QueryTrace,
} from './plan/traces/query-trace.ts'
export { jobSubject, type JobSubject } from './plan/schema/job-subject.ts'
export { detachedTerms } from './plan/schema/detached-schema.ts'
export { groupJobs, isQueryId, planOf, statusOf, tasksDone, type JobEntry } from './events/job-entries.ts'
export * from './messages/cache-messages.ts'
export * from './events/job-event.ts'
export * from './messages/job-event-messages.ts'
export type * from './events/job-view.ts'
export * from './events/job-viewer.ts'
export * from './messages/operator-messages.ts'
export { profileLines, profileOf } from './events/job-profile.ts'
export type { StepProfile } from './plan/schema/step-profile.ts'
export { isOrdinary } from './events/task-outcome.ts'
