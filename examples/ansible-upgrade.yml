# Brings etcd to a version, and changes nothing if it has that version already:
#   ansible-playbook -i inventory ansible-upgrade.yml -e version=3.5.30
# The inventory has the group "etcd", whose names ssh accepts. install.sh installs one host and restarts nothing. It is
# called with the old version in a rollback. For example:
#   ssh "$RAFT_INSPECTOR_HOST" sudo dnf install -y "etcd-$RAFT_INSPECTOR_TO_VERSION"
- hosts: localhost
  connection: local
  gather_facts: false
  tasks:
    # After a failure, run the play again, or go back with the command in the "next" field of its output.
    - name: Upgrade one member after the other
      ansible.builtin.command:
        argv:
          - raft-inspector
          - upgrade
          - run
          - --to={{ version }}
          - --host={{ groups['etcd'] | join(',') }}
          - --hook-prepare=./install.sh
          - --check=./smoke-test.sh
          - --soak={{ soak | default('2m') }}
          - --execute
          - --json
      register: upgrade
      changed_when: (upgrade.stdout | from_json).data.changed | default(false)
