import { edit, type PlantedBugs } from './planted-bug.ts';

const COMMIT = 'core/commit.ts';
const FOLLOWER = 'core/follower-log.ts';

export const LOG_BUGS: PlantedBugs = {
  'commits-older-terms': {
    what: 'commits an entry of an older term by counting copies',
    edits: [edit(COMMIT, 'if (termAt(state.log, index) !== state.term) return state;', '')],
  },
  'counts-what-was-sent': {
    what: 'counts an entry as stored by a member once it was sent there',
    edits: [edit(COMMIT, 'peer.hasAmnesia ? 0 : peer.match;', 'peer.hasAmnesia ? 0 : peer.next - 1;')],
  },
  'counts-its-entry-early': {
    what: 'a leader counts its own entry before it is on the disk',
    edits: [edit(COMMIT, 'return state.disk.durable;', 'return state.log.last;')],
  },
  'counts-learners': {
    what: 'learners count where a quorum is asked for',
    edits: [edit('core/configuration.ts', "if (member.role === 'voter') values.push", 'values.push')],
  },
  'acknowledges-before-storing': {
    what: 'acknowledges entries before they are on the disk',
    edits: [
      edit(
        FOLLOWER,
        "sendAfterWrite(out, reply(stored, request, request.number, { kind: 'stored', match: last }));",
        "send(out, reply(stored, request, request.number, { kind: 'stored', match: last }));",
      ),
    ],
  },
  'acknowledges-its-own-end': {
    what: 'acknowledges up to the end of its own log, not of what was sent',
    edits: [edit(FOLLOWER, "{ kind: 'stored', match: last }", "{ kind: 'stored', match: stored.log.last }")],
  },
  'compares-no-terms': {
    what: 'accepts entries although the previous entry has a different term than on the leader',
    edits: [
      edit(FOLLOWER, 'termAt(heard.log, prevIndex) !== request.prev.term)', 'termAt(heard.log, prevIndex) === null)'),
    ],
  },
  'keeps-conflicting-entries': {
    what: 'keeps its own entries where the leader has others',
    edits: [
      edit(
        FOLLOWER,
        'entry.index > state.log.last || termAt(state.log, entry.index) !== entry.term)',
        'entry.index > state.log.last)',
      ),
    ],
  },
  'cuts-for-late-messages': {
    what: 'a late append cuts off the entries after it',
    edits: [edit(FOLLOWER, 'while (at < entries.length) {', 'while (at < 0) {')],
  },
  'commits-to-its-own-end': {
    what: 'a follower commits beyond what the leader compared',
    edits: [edit(FOLLOWER, 'Math.min(request.commit, last)', 'Math.min(request.commit, stored.log.last)')],
  },
  'follows-any-commit-index': {
    what: 'a heartbeat makes a follower commit entries that were never compared',
    edits: [
      edit(
        'core/heartbeat.ts',
        'Math.min(heartbeat.commit, state.verified)',
        'Math.min(heartbeat.commit, state.log.last)',
      ),
    ],
    harmless: {
      why: 'the leader names no index beyond what the member acknowledged',
      without: ['tells-its-whole-commit-index'],
    },
  },
  'tells-its-whole-commit-index': {
    what: 'heartbeats name a commit index beyond what the member acknowledged',
    edits: [edit('core/rounds.ts', 'commit: Math.min(state.commit, peer.match),', 'commit: state.commit,')],
    harmless: {
      why: 'the follower takes no more than was compared',
      without: ['follows-any-commit-index'],
    },
  },
  'match-falls-back': {
    what: 'a late answer takes back what a member had acknowledged',
    edits: [edit('core/answers.ts', 'if (match <= peer.match) return peer;', 'if (match === peer.match) return peer;')],
    harmless: {
      why: 'the commit index does not go back, and the member is asked again',
      without: ['commits-less-than-before'],
    },
  },
  'commits-less-than-before': {
    what: 'a leader takes its commit index back when a quorum holds less',
    edits: [edit(COMMIT, 'if (index <= state.commit) return state;', '')],
  },
  'hears-earlier-lives': {
    what: 'accepts answers from a process that has since ended',
    edits: [edit('core/answers.ts', 'if (incarnation < peer.incarnation) return null;', '')],
  },
  'keeps-count-of-cut-entries': {
    what: 'entries that were cut off still count as stored',
    edits: [edit('core/entries.ts', 'disk: clipDisk(disk, from - 1),', 'disk,')],
  },
  'sends-without-a-window': {
    what: 'there is no limit on the messages in flight to one member',
    edits: [edit('core/replication.ts', 'peer.inflight.length < state.settings.maxInflightMessages &&', '')],
  },
  'never-asks-again': {
    what: 'an append without an answer is never sent again',
    edits: [edit('core/step.ts', 'return retryPeers(next, out);', 'return next;')],
  },
  'trusts-a-member-with-an-older-disk': {
    what: 'a member that lost what it had acknowledged still counts',
    edits: [
      edit(
        'core/heartbeat.ts',
        'if (answer.round > peer.matchRound && answer.durableIndex < peer.match)',
        'if (answer.round < 0)',
      ),
      edit('core/heartbeat.ts', 'return answer.round > before.incarnationRound', 'return answer.round < 0'),
      edit('core/heartbeat.ts', 'return answer.number > peer.matchNumber', 'return answer.number < 0'),
    ],
  },
};
