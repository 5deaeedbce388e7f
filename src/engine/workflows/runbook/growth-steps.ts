import { findProduct } from '../../products/index.ts';
import { mdBlock, mdText } from '../../model/markdown-text.ts';
import { calledIn, type RecoveryPlan } from '../../model/plan.ts';
import { type Blank, blank, type RunbookStep } from './runbook.ts';
import { CATCH_UP, type RunbookWords, startedBy, WITH_CATCH_UP } from './words.ts';
import { commandText, unquoted, type Word } from '../../model/command.ts';

/** What `--confirm` takes of an id. */
const CONFIRM_CHARS = 8;

/** For a member whose address the plan does not tell. */
export function addressBlank(member: string, at: number): Blank {
  return blank(`ADDRESS_${at + 1}`, '<address>', `where the other members reach ${member}`);
}

/** One new member after the other: a step on a page; in a program one for each thing that happens. */
export function grow(plan: RecoveryPlan, words: RunbookWords): RunbookStep[] {
  const { joinsByItself = false, startsBeforeAdd = false } = findProduct(plan)?.membership ?? {};
  return plan.joins.map((join, at) => {
    const called = calledIn(plan)(join.member);
    const name = mdText(called);
    const id = idFor(
      plan.joins.map(({ member }) => calledIn(plan)(member)),
      at,
    );
    const settings = mdBlock(join.settings, 'text').join('\n');
    const guesses = joinsByItself ? ['The ports to join at are guesses: the data does not store them.'] : [];
    const { announce, vote } = joinCommands(plan, at, words);
    const outcome = {
      expect: 'it is a voter, healthy and caught up',
      otherwise: 'leave the cluster as it is and find out why; never add the next one before',
    };
    const add: RunbookStep = { id: `add-${id}`, title: `Add ${name}`, text: [], commands: announce, isResumable: true };
    const start: RunbookStep = {
      id: `start-${id}`,
      title: `Start ${name}`,
      text: [
        'On its host, after its old data was set aside, with these settings; any others stay as they were:',
        settings,
        ...guesses,
      ],
      ...startedBy(called, words),
    };
    const wait: RunbookStep = {
      id: `vote-${id}`,
      title: `Make ${name} a voter`,
      text: [],
      commands: vote,
      timeout: WITH_CATCH_UP,
      ...outcome,
      isResumable: true,
    };
    const inOrder = startsBeforeAdd ? [start, add, wait] : [add, start, wait];
    const pieces = inOrder.filter((piece) => piece === start || piece.commands?.length !== 0);
    const order =
      announce.length === 0
        ? 'start it, and it joins'
        : startsBeforeAdd
          ? 'start it first, then add it'
          : 'the first command announces it, then start it';
    return {
      id: `add-${id}`,
      title: `Add ${name}`,
      text: [
        `One at a time, after its old data was set aside: ${order}. Its settings, on its own host; any others stay as they were:`,
        settings,
        ...guesses,
      ],
      commands: pieces.flatMap(({ commands = [] }) => commands),
      ...outcome,
      pieces,
    };
  });
}

/** A member's name where it can be part of an id; its place elsewhere, and where two ids would be equal. */
function idFor(names: readonly string[], at: number): string {
  const idOf = (name: string, place: number): string =>
    /^[A-Za-z0-9][A-Za-z0-9._-]{0,31}$/.test(name) ? name : `member-${place + 1}`;
  const ids = names.map(idOf);
  return (new Set(ids).size === ids.length ? ids[at] : undefined) ?? `member-${at + 1}`;
}

/**
 * Before it counts, and until it does: a learner first; once it runs and has caught up, a voter. Servers that join and
 * vote by themselves are only waited for, by their address: with an empty directory they get another id.
 */
function joinCommands(plan: RecoveryPlan, at: number, words: RunbookWords): { announce: string[]; vote: string[] } {
  const { connection } = words;
  const { member = '' } = plan.joins[at] ?? {};
  if (connection === null) return { announce: [], vote: [] };
  const wait = (word: Word): string => commandText('member wait', [word], { timeout: CATCH_UP, ...connection });
  const address = addressOf(plan, at);
  if (findProduct(plan)?.membership.joinsByItself === true) return { announce: [], vote: [wait(address)] };
  const { clusterId } = plan.outcome;
  // The id confirms where the change leaves no margin.
  const confirm = clusterId?.slice(0, CONFIRM_CHARS);
  return {
    announce: [
      commandText('member add', [member, words.isLab === true ? undefined : address], { execute: true, ...connection }),
    ],
    vote: [wait(member), commandText('member promote', [member], { execute: true, confirm, ...connection })],
  };
}

/** Where a member was reached before; a place to fill in for a new one. */
function addressOf({ joins, fences }: RecoveryPlan, at: number): Word {
  const { member = '', address } = joins[at] ?? {};
  const known = fences.find((fence) => fence.member === member)?.addresses[0] ?? address;
  return known ?? unquoted(addressBlank(member, at).typed);
}
