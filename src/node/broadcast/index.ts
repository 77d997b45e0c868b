export { Broadcasts, type SharedBroadcast } from './broadcasts.ts'
export { isPushed, wantBroadcast } from './legacy-pushes.ts'
