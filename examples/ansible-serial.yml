# A play that keeps its own loop, and only asks whether the next host may stop:
#   ansible-playbook -i inventory ansible-serial.yml
- hosts: etcd
  serial: 1
  gather_facts: false
  tasks:
    - name: Wait until the majority can do without this member
      ansible.builtin.command: >-
        raft-inspector member wait {{ inventory_hostname }} --safe-to-stop --timeout 5m
        --host {{ groups['etcd'] | join(',') }}
      delegate_to: localhost
      changed_when: false
    - name: Restart it
      ansible.builtin.raw: sudo systemctl restart etcd
      changed_when: true
