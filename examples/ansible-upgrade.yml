# A rolling upgrade of etcd: ansible-playbook ansible-upgrade.yml -e version=3.5.16
# The tool decides when the next member may stop. restart.sh upgrades and restarts one member, for example:
#   ssh "$RAFT_INSPECTOR_MEMBER" "apt-get install -y etcd-server='$RAFT_INSPECTOR_TO_VERSION*' && systemctl restart etcd"
- hosts: localhost
  gather_facts: false
  vars:
    cluster: https://10.0.0.11:2379,https://10.0.0.12:2379,https://10.0.0.13:2379
    plan: 'upgrade-{{ version }}.yaml'
  tasks:
    - name: Save a snapshot to go back to
      ansible.builtin.command: raft-inspector snapshot save -o before-{{ version }}.snap --endpoint {{ cluster }}
      args: { creates: 'before-{{ version }}.snap' }
    - name: Plan
      ansible.builtin.command: raft-inspector upgrade plan --to {{ version }} --endpoint {{ cluster }} --hook-restart ./restart.sh -o {{ plan }}
      args: { creates: '{{ plan }}' }
    # After a failure, run it again, and it continues where it stopped.
    - name: Upgrade one member after the other
      ansible.builtin.command: raft-inspector upgrade run {{ plan }} --execute --json
